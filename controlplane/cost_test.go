package controlplane

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/openapitest"
)

// A call costs what its own job costs: in a store ten times as large, it reads at most twice as much and takes no more
// round trips. The calls are in costcalls_test.go and costentities_test.go.
func TestCallsCostTheSameInALargeStore(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	small := walkAdminAPI(t, 40)
	large := walkAdminAPI(t, 400)
	small.checkCoverage()

	for i, a := range small.calls {
		b := large.calls[i]
		grows := b.reads > 2*a.reads
		switch {
		case grows && a.whyItGrows == "":
			t.Errorf("%.200s reads %d in the small store and %d in the large one, want at most twice as much", a.request, a.reads, b.reads)
		case !grows && a.whyItGrows != "":
			t.Errorf("%.200s reads only %d and %d: remove its exception %q", a.request, a.reads, b.reads, a.whyItGrows)
		}
		if b.roundTrips > a.roundTrips {
			t.Errorf("%.200s takes %d round trips in the large store, want %d as in the small one", a.request, b.roundTrips, a.roundTrips)
		}
	}
	t.Logf("compared %d calls", len(small.calls))
}

// costWalk calls the Admin API of one control plane. Requests have the form "METHOD PATH BODY".
type costWalk struct {
	browser
	counter *countingStore
	// header holds the names and values of the headers that calls send.
	header []string
	calls  []callCost
	// document is the OpenAPI document that every response must match.
	document *openapitest.Document
	// startPosition is that of the store before it is filled.
	startPosition store.Position
}

type callCost struct {
	request           string
	reads, roundTrips int64
	whyItGrows        string
}

// with returns a function that restores the headers after it has added some.
func (w *costWalk) with(header ...string) (restore func()) {
	before := w.header
	w.header = slices.Concat(before, header)
	return func() { w.header = before }
}

// send is browser.send, and checks the response.
func (w *costWalk) send(want int, request string, header ...string) *httptest.ResponseRecorder {
	w.t.Helper()
	response := w.browser.send(want, request, header...)

	parts := strings.Fields(request)
	sent := httptest.NewRequestWithContext(w.t.Context(), parts[0], parts[1], nil)
	if err := w.document.Check(sent, response.Code, response.Header(), response.Body.Bytes()); err != nil {
		w.t.Errorf("%.2000v", err)
	}
	return response
}

// prepare makes a call that must succeed, and is not measured.
func (w *costWalk) prepare(request string) *httptest.ResponseRecorder {
	w.t.Helper()
	response := w.send(0, request, w.header...)
	if response.Code >= http.StatusMultipleChoices {
		w.t.Errorf("%.300s: got %d %.500s, want success", request, response.Code, response.Body)
	}
	return response
}

func (w *costWalk) measure(request string, send func()) {
	w.counter.reads.Store(0)
	w.counter.roundTrips.Store(0)
	send()
	w.calls = append(w.calls, callCost{request: request, reads: w.counter.reads.Load(), roundTrips: w.counter.roundTrips.Load()})
}

// flat measures calls that must succeed, and returns the last response if it is a JSON object.
func (w *costWalk) flat(requests ...string) (body schema.Object) {
	w.t.Helper()
	for _, request := range requests {
		w.measure(request, func() { body, _ = schema.DecodeObject(w.prepare(request).Body.Bytes()) })
	}
	return body
}

// lists is flat for lists, which must have so many rows.
func (w *costWalk) lists(rows int, paths ...string) {
	w.t.Helper()
	for _, path := range paths {
		if data, _ := w.flat("GET " + path)["data"].([]any); len(data) != rows {
			w.t.Errorf("GET %s has %d rows, want %d", path, len(data), rows)
		}
	}
}

// grows is flat for the exceptions, which read more in a larger store.
func (w *costWalk) grows(why string, requests ...string) (body schema.Object) {
	w.t.Helper()
	for _, request := range requests {
		body = w.flat(request)
		w.calls[len(w.calls)-1].whyItGrows = why
	}
	return body
}

// refused is flat for the endpoints that never succeed.
func (w *costWalk) refused(status int, requests ...string) {
	w.t.Helper()
	for _, request := range requests {
		w.measure(request, func() { w.send(status, request, w.header...) })
	}
}

// wantRoundTrips checks the last call.
func (w *costWalk) wantRoundTrips(want int64) {
	w.t.Helper()
	if c := w.calls[len(w.calls)-1]; c.roundTrips != want {
		w.t.Errorf("%s takes %d round trips, want %d", c.request, c.roundTrips, want)
	}
}

// endpoints returns the patterns of all paths.
func (w *costWalk) endpoints() []string {
	var listed struct{ Data []string }
	w.must(json.Unmarshal(w.prepare("GET /endpoints").Body.Bytes(), &listed))
	return listed.Data
}

func (w *costWalk) checkCoverage() {
	var router rest.Router
	for _, pattern := range w.endpoints() {
		router.Add(pattern, nil)
	}

	called := map[string]bool{}
	for _, c := range w.calls {
		parts := strings.Fields(c.request)
		path, _, _ := strings.Cut(parts[1], "?")
		if e, _, found := router.Find(path); found {
			called[parts[0]+" "+e.Pattern] = true
		}
	}

	for _, pattern := range router.Paths {
		for method := range strings.SplitSeq(w.prepare("OPTIONS "+pattern).Header().Get("Allow"), ", ") {
			if method != http.MethodOptions && method != http.MethodHead && !called[method+" "+pattern] {
				w.t.Errorf("%s %s is not measured: add a call to costcalls_test.go", method, pattern)
			}
		}
	}
}

func (w *costWalk) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}
