package azurefunctions_test

import (
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/azurefunctions"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, azurefunctions.Plugin.Schema, azurefunctions.Config{})
	for config, want := range map[string]string{
		`{"functionname":"f"}`:                 "config.appname: required field missing",
		`{"appname":"a"}`:                      "config.functionname: required field missing",
		`{"appname":"a/b","functionname":"f"}`: "config.appname: does not form a valid host with hostdomain",
		`{"appname":"a b","functionname":"f"}`: "config.appname: does not form a valid host with hostdomain",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: azurefunctions.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
	}
}

// startApp starts a mock function app and returns the config fields that point to it.
func startApp(t *testing.T, function http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(function)
	t.Cleanup(s.Close)
	return endpointFields(t, s)
}

// endpointFields splits the server's address at a dot into the appname and hostdomain config fields.
func endpointFields(t *testing.T, s *httptest.Server) string {
	t.Helper()
	name, domain, _ := strings.Cut(s.Listener.Addr().String(), ".")
	return `"https":false,"appname":"` + name + `","hostdomain":"` + domain + `"`
}

func TestInvoke(t *testing.T) {
	var got *http.Request
	var body string
	place := startApp(t, func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		got, body = r, string(b)

		w.Header().Set("X-Own", "1")
		w.Header().Add("Set-Cookie", "a=1")
		w.Header().Add("Set-Cookie", "b=2")
		w.Header().Set("Connection", "X-Gone")
		w.Header().Set("X-Gone", "1")
		w.WriteHeader(http.StatusTeapot)
		_, _ = w.Write([]byte("tea"))
	})

	for _, test := range []struct {
		name, config, path string
		want, key, client  string
	}{
		{"as it is", `"functionname":"f"`, "/and/then?a=b&c", "/api/f?a=b&c", "", ""},
		{"with a key", `"functionname":"f","apikey":"k","clientid":"c"`, "/", "/api/f", "k", "c"},
		{"slashes", `"functionname":"//f/{x}/","routeprefix":"/a/b/"`, "/", "/a/b/f/%7Bx%7D", "", ""},
		{"no prefix", `"functionname":"f","routeprefix":null`, "/", "/f", "", ""},
		{"a query of its own", `"functionname":"f?code=1"`, "/?a=b", "/api/f?code=1&a=b", "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: azurefunctions.Plugin, Config: `{` + place + `,` + test.config + `}`})
			r := p.Do(pdktest.Request{Method: "PUT", Path: test.path, Body: "I'll be back", Header: [][2]string{
				{"Just-A-Header", "a value"},
				{"x-functions-key", "stolen"},
				{"X-Functions-ClientId", "stolen"},
				{"Connection", "X-Hop"},
				{"X-Hop", "1"},
				{"Expect", "100-continue"},
			}})

			if r.Err != nil || r.Status != http.StatusTeapot || r.Body != "tea" || r.Called || !r.Exchange.Relayed {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			if r.Get("X-Own") != "1" || r.Exchange.Response.Header.Count("Set-Cookie") != 2 ||
				r.Get("Connection")+r.Get("X-Gone")+r.Get("Content-Length") != "" {
				t.Errorf("the client gets %v", r.Header)
			}

			if got.Method != "PUT" || got.RequestURI != test.want || body != "I'll be back" {
				t.Errorf("called with %s %s and %q, want %s", got.Method, got.RequestURI, body, test.want)
			}
			h := got.Header
			if h.Get("Just-A-Header") != "a value" || h.Get("X-Functions-Key") != test.key || h.Get("X-Functions-Clientid") != test.client ||
				h.Get("X-Hop")+h.Get("Expect") != "" {
				t.Errorf("called with %v", h)
			}
		})
	}
}

func TestFailures(t *testing.T) {
	gone := httptest.NewServer(nil)
	gone.Close()
	secure := httptest.NewTLSServer(nil)
	t.Cleanup(secure.Close)

	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		status       int
		body         string
	}{
		{"nobody there", endpointFields(t, gone), pdktest.Request{}, 500, `{"message":"An unexpected error occurred"}`},
		{
			"no answer", `"timeout":20,` + startApp(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }),
			pdktest.Request{},
			500, `{"message":"An unexpected error occurred"}`,
		},
		{
			"broken answer", startApp(t, func(w http.ResponseWriter, _ *http.Request) {
				c, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return
				}
				defer func() { _ = c.Close() }()
				_, _ = io.WriteString(c.(*net.TCPConn), "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nbroken")
			}), pdktest.Request{}, 500, `{"message":"An unexpected error occurred"}`,
		},
		{
			"unknown certificate", strings.Replace(endpointFields(t, secure), "false", "true", 1) + `,"https_verify":true`,
			pdktest.Request{},
			500, `{"message":"An unexpected error occurred"}`,
		},
		{
			"large body", endpointFields(t, gone),
			pdktest.Request{Body: strings.Repeat("x", azurefunctions.MaxBody+1)},
			413, `{"message":"Request size limit exceeded"}`,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: azurefunctions.Plugin, Config: `{"functionname":"f",` + test.config + `}`})
			r := p.Do(test.request)
			if r.Err != nil || r.Status != test.status || r.Body != test.body || r.Get("Content-Type") != pdk.JSONType {
				t.Errorf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
		})
	}
}

func TestHead(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{
		Plugin: azurefunctions.Plugin,
		Config: `{"functionname":"f",` + startApp(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "7")
		}) + `}`,
	})
	if r := p.Do(pdktest.Request{Method: "HEAD"}); r.Status != 200 || r.Exchange.Response.ContentLength != 7 {
		t.Errorf("got %d with the length %d, %v", r.Status, r.Exchange.Response.ContentLength, r.Err)
	}
}

func TestTrustedCertificate(t *testing.T) {
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	t.Cleanup(secure.Close)
	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificate())
	config := `{"functionname":"f",` + strings.Replace(endpointFields(t, secure), "false", "true", 1) + `,"https_verify":true}`
	p := pdktest.Build(t, pdktest.Options{Plugin: azurefunctions.Plugin, Config: config, Node: pdktest.NewNode(t).WithTrustedRoots(roots)})
	if r := p.Do(pdktest.Request{}); r.Status != 200 || r.Body != "ok" {
		t.Errorf("got %d %s, %v", r.Status, r.Body, r.Err)
	}
}
