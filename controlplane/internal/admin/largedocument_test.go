package admin_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

const (
	smallBodyLimit   = 200
	smallConfigLimit = 2000
	bodySizeSetting  = "nginx_admin_client_max_body_size"
)

func newFixtureWithSmallLimits(t *testing.T) flagFixture {
	return flagFixture{authServer: newAuthServer(t, func(o *admin.Options) {
		o.EnforceTokens = false
		o.MaxBody = smallBodyLimit
		o.MaxConfig = smallConfigLimit
	})}
}

func TestSyncTakesWhatConfigTakes(t *testing.T) {
	f := newFixtureWithSmallLimits(t)
	asIs := func(document string) string { return document }
	encodings := map[string]func(string) string{
		"application/json":                  asIs,
		"application/yaml":                  asIs,
		"application/x-www-form-urlencoded": func(document string) string { return "config=" + url.QueryEscape(document) },
		"multipart/form-data; boundary=b": func(document string) string {
			return "--b\r\nContent-Disposition: form-data; name=\"config\"\r\n\r\n" + document + "\r\n--b--\r\n"
		},
	}

	for _, test := range []struct {
		padding, status int
		want            string
	}{
		{smallBodyLimit, 200, `"created":1`},
		{smallConfigLimit, 413, bodySizeSetting},
	} {
		document := `{"_format_version":"3.0","consumers":[{"username":"a"}]}` + strings.Repeat(" ", test.padding)
		for media, encode := range encodings {
			for _, path := range []string{"/config", "/config/sync", "/default/config/sync"} {
				got := f.send(test.status, "POST "+path+"?dry_run=1", encode(document), "Content-Type", media).Body.String()
				if !strings.Contains(got, test.want) {
					t.Errorf("POST %s as %s = %s, want %s", path, media, got, test.want)
				}
			}
		}
	}
}

func TestRefusalsForSizeNameTheSetting(t *testing.T) {
	f := newFixtureWithSmallLimits(t)
	parameter := regexp.MustCompile(`\{\w+\}`)
	refusals := 0

	for _, write := range f.api.Writes() {
		request := write[0] + " " + parameter.ReplaceAllString(write[1], "x")
		w := f.send(0, request, strings.Repeat(" ", smallConfigLimit)+"{}")
		if w.Code != http.StatusRequestEntityTooLarge {
			continue
		}

		refusals++
		if !strings.Contains(w.Body.String(), bodySizeSetting) {
			t.Errorf("%s = %s, want the name of the setting", request, w.Body)
		}
	}

	if refusals < 100 {
		t.Errorf("the walk saw %d refusals, want at least 100", refusals)
	}
}

func TestRefusalForAFixedSizeSaysSo(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), "POST", "/config/sync", nil)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.ContentLength = declarative.MaxEmbedded + 1

	w := httptest.NewRecorder()
	newFlagFixture(t).api.ServeHTTP(w, r)
	if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "the limit is fixed") {
		t.Errorf("got %d %s, want 413 for a fixed limit", w.Code, w.Body)
	}
}

func TestSyncRefusesADryRunInItsBody(t *testing.T) {
	f := newFlagFixture(t)
	for _, test := range [][2]string{
		{"application/json", `{"_format_version":"3.0","dry_run":true}`},
		{"application/json", `{"config":"_format_version: '3.0'","dry_run":true}`},
		{"application/yaml", "_format_version: '3.0'\nDryRun: true"},
		{"application/x-www-form-urlencoded", `config={"_format_version":"3.0"}&dry_run=1`},
	} {
		got := f.send(400, "POST /config/sync", test[1], "Content-Type", test[0]).Body.String()
		if !strings.Contains(got, "belong in the query") {
			t.Errorf("%s: got %s, want the error for a misplaced flag", test[1], got)
		}
	}
	f.send(200, "GET /consumers/x", "")
}

// The start of a YAML list is a valid document, which would delete the rest.
func TestSyncOfABrokenUploadDeletesNothing(t *testing.T) {
	f := newFlagFixture(t)
	for _, consumers := range []int{1, 100, 2000} { // the last is read in pieces
		var start strings.Builder
		start.WriteString("_format_version: '3.0'\nconsumers:\n")
		for i := range consumers {
			fmt.Fprintf(&start, "- username: c%d%1000s\n", i, "")
		}

		body := io.MultiReader(strings.NewReader(start.String()), iotest.ErrReader(io.ErrUnexpectedEOF))
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/config/sync", body)
		r.Header.Set("Content-Type", "application/yaml")

		w := httptest.NewRecorder()
		f.api.ServeHTTP(w, r)
		if w.Code != http.StatusBadRequest {
			t.Errorf("after %d consumers: got %d %s, want 400", consumers, w.Code, w.Body)
		}
	}
	f.send(200, "GET /consumers/x", "")
}

func TestDocumentsMustFitInMemory(t *testing.T) {
	const memory = 1 << 20
	f := flagFixture{authServer: newAuthServer(t, func(o *admin.Options) {
		o.EnforceTokens = false
		o.Memory = memory
	})}

	consumers := func(n int) string {
		var list []string
		for i := range n {
			list = append(list, fmt.Sprintf(`{"username":"c%d"}`, i))
		}
		return `{"_format_version":"3.0","consumers":[` + strings.Join(list, ",") + `]}`
	}
	for want, document := range map[string]string{
		"larger than 524288 bytes": consumers(1) + strings.Repeat(" ", memory/2),
		"entities: more does not":  consumers(5500),
	} {
		for _, path := range []string{"/config", "/config?merge=1", "/config/sync", "/config/sync?dry_run=1", "/rollouts"} {
			body := document
			if path == "/rollouts" {
				body = `{"stages":[{"percent":50}],"config":` + document + `}`
			}

			// The second reader has no length, like a chunked or compressed body.
			for _, reader := range []io.Reader{strings.NewReader(body), io.MultiReader(strings.NewReader(body))} {
				r := httptest.NewRequestWithContext(t.Context(), "POST", path, reader)
				r.Header.Set("Content-Type", "application/json")
				w := httptest.NewRecorder()
				f.api.ServeHTTP(w, r)

				got := w.Body.String()
				if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(got, want) || !strings.Contains(got, "GOMEMLIMIT") {
					t.Errorf("POST %s = %d %.200s, want 413 with %q and the setting", path, w.Code, got, want)
				}
			}
		}
	}

	f.send(200, "POST /config/sync", consumers(4500))
}

// curl waits for 100 Continue before a large upload, and loses a response that comes during it.
func TestTooLargeDocumentIsNotAskedFor(t *testing.T) {
	server := httptest.NewServer(newAuthServer(t, func(o *admin.Options) { o.EnforceTokens = false }).api)
	defer server.Close()

	for _, path := range []string{"/config", "/config/sync", "/config/sync?dry_run=1"} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}

		_, _ = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n", path)
		_, _ = fmt.Fprint(conn, "Content-Length: 1000000000\r\nExpect: 100-continue\r\n\r\n")
		if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(line, "HTTP/1.1 413") {
			t.Errorf("POST %s: got %q (%v), want 413", path, line, err)
		}
		_ = conn.Close()
	}
}
