package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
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

// Chromium and curl have their own decoders. The page has several blocks, and is larger than the encoders' windows.
func TestCompressionWithRealClients(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "chromium")
	testkit.Program(t, "curl")

	var text strings.Builder
	for i := range 30_000 {
		fmt.Fprintf(&text, "order %d\n", i*i)
	}
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		if r.URL.Path == "/orders" {
			_, _ = io.WriteString(w, text.String())
			return
		}
		_, _ = io.WriteString(w, comparingPage)
	}))
	t.Cleanup(up.Close)

	// A page cannot set Accept-Encoding, so a route for each encoding does.
	document := fmt.Sprintf(`{_format_version: "3.0", services: [{url: %q, routes: [{paths: [/]}`, up.URL)
	for _, encoding := range []string{"br", "gzip"} {
		document += fmt.Sprintf(`, {paths: [/%s], plugins: [{name: request-transformer, config: {replace: {headers: ["Accept-Encoding:%[1]s"]}}}]}`, encoding)
	}
	g := newGateway(t,
		"SLUICE_COMPRESSION=on",
		"SLUICE_COMPRESSION_ENCODINGS=zstd,br,gzip",
		"KONG_DATABASE=off",
		"KONG_DECLARATIVE_CONFIG_STRING="+document+"]}]}",
	).startAndWait()

	for _, encoding := range []string{"zstd", "br", "gzip"} {
		got := runClient(t, "curl", "-sS", "--compressed", "-H", "Accept-Encoding: "+encoding, "-w", "%header{content-encoding}", g.proxy.base+"/orders")
		if got != text.String()+encoding {
			t.Errorf("curl with %s: got %d bytes that end in %q", encoding, len(got), got[max(len(got)-30, 0):])
		}
	}

	page := runClient(t, "chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
		"--user-data-dir="+t.TempDir(), "--dump-dom", g.proxy.base+"/")
	if !strings.Contains(page, "zstd=true br=true gzip=true") {
		t.Errorf("Chromium shows %s", page)
	}
}

// comparingPage shows the encoding of each response, and whether it decodes to the orders. Its requests are
// synchronous, so they end before the page has loaded.
const comparingPage = `<body><script>
let want = "";
for (let i = 0; i < 30000; i++) want += "order " + i * i + "\n";
for (const path of ["/orders", "/br/orders", "/gzip/orders"]) {
  const request = new XMLHttpRequest();
  request.open("GET", path, false);
  request.send();
  document.body.append(request.getResponseHeader("Content-Encoding") + "=" + (request.responseText === want) + " ");
}
</script>`

// runClient returns the standard output of a program.
func runClient(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = &stderr
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		t.Fatalf("%s: %v\n%s", name, err, stderr.String())
	}
	return string(out)
}
