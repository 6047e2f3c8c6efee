package e2e

import (
	"bufio"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The upstream never ends a response, so each case also shows that nothing is held back.
func TestCompressionChangesOnlyDefaults(t *testing.T) {
	t.Parallel()
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.URL.Path[1:])
		maps.Copy(w.Header(), r.URL.Query())
		_, _ = io.WriteString(w, "first\n")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(up.Close)

	const on = "SLUICE_COMPRESSION=on "
	for _, c := range []struct {
		env, compressed, plain string
		varies                 bool
	}{
		{
			on, "text/html text/css text/javascript application/json application/problem+json image/svg+xml text/plain?Content-Length=256",
			"text/event-stream application/x-ndjson application/grpc-web+json image/png text/plain?Content-Length=255 text/html?Cache-Control=no-transform",
			true,
		},
		{
			on + "KONG_NGINX_PROXY_GZIP_TYPES=image/bmp KONG_NGINX_HTTP_GZIP_MIN_LENGTH=20 KONG_NGINX_HTTP_GZIP_VARY=off",
			"image/bmp text/html?Content-Length=20", "application/json", false,
		},
		{on + "KONG_NGINX_HTTP_GZIP_PROXIED=off", "", "text/html", false},
		{on + "KONG_NGINX_HTTP_GZIP=off", "", "text/html", false},
		{"KONG_NGINX_HTTP_GZIP=on KONG_NGINX_HTTP_GZIP_PROXIED=any", "text/html?Cache-Control=no-transform", "application/json", false},
	} {
		g := startInFrontOf(t, up.URL, strings.Fields(c.env)...)
		for want, paths := range map[bool]string{true: c.compressed, false: c.plain} {
			for path := range strings.FieldsSeq(paths) {
				r := getFirstLine(t, g.proxy.base+"/"+path)
				if r.Uncompressed != want {
					t.Errorf("%s with %s: compressed = %t, want %t", path, c.env, r.Uncompressed, want)
				}
				if varies := r.Header.Get("Vary") == "Accept-Encoding"; want && varies != c.varies {
					t.Errorf("%s with %s: has Vary = %t, want %t", path, c.env, varies, c.varies)
				}
			}
		}
		g.stop()
	}
}

// getFirstLine sends a request as a CDN would, and disconnects after the line "first".
func getFirstLine(t *testing.T, url string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Via", "1.1 cdn")
	r, err := (&http.Client{Timeout: waitTimeout}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	if line, err := bufio.NewReader(r.Body).ReadString('\n'); line != "first\n" {
		t.Errorf("%s: got %q, %v; want the first line", url, line, err)
	}
	return r
}
