package proxy_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// repeatUntilOK is a failover that sends the same request again.
type repeatUntilOK struct{}

func (repeatUntilOK) Next(x *pdk.Exchange, _ pdk.Attempt) func(*pdk.Exchange) {
	if x.Response.Status == http.StatusOK {
		return nil
	}
	return func(*pdk.Exchange) {}
}

func TestFurtherAttemptKeepsOnlyThePluginsResponseHeaders(t *testing.T) {
	for name, test := range map[string]struct {
		plugin string
		aborts bool
	}{
		"retry":                   {plugin: `"name":"retry","config":{"on":["status"],"statuses":[503]}`},
		"failover after a status": {plugin: `"name":"late"`},
		"failover after an error": {plugin: `"name":"late"`, aborts: true},
	} {
		var calls atomic.Int32
		url := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "image/png")
			w.Header().Set("Link", fmt.Sprint(calls.Add(1)))
			if calls.Load() > 1 {
				return
			}
			if test.aborts {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		})

		g := newGateway(t, nil, greetingPlugin(), latePlugin(pdk.Phases{Access: func(x *pdk.Exchange) error {
			x.Failover = repeatUntilOK{}
			x.Upstream.Method = http.MethodPost // which the gateway does not retry by itself
			return nil
		}}))
		g.serve(
			g.put("services", 1, `"url":"%s"`, url),
			g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("plugins", 1, "%s", test.plugin),
			g.put("plugins", 2, `"name":"greeting"`),
		)

		h := g.get("/", "User: ann").Header
		if got, want := fmt.Sprint(h["Link"], h["Content-Type"]), "[ann 2] [image/png]"; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
