package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

var allEncodings = []string{"zstd", "br", "gzip"}

func newCompressingGateway(t *testing.T, encodings ...string) *gateway {
	t.Helper()
	return newGateway(t, func(o *proxy.Options) {
		o.Compression = &respond.Compression{
			Encodings: respond.Encodings(encodings, 1),
			Types:     []string{"application/json"},
			MinLength: 20,
			Vary:      true,
		}
	})
}

func decompress(t *testing.T, encoding, body string) string {
	t.Helper()
	r, err := payload.NewDecoder(strings.NewReader(body), []string{encoding})
	if err != nil {
		t.Fatalf("%s: %v", encoding, err)
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("%s: %v", encoding, err)
	}
	return string(plain)
}

// TestCompression checks that each encoding applies to the responses that nginx would gzip with the same directives.
func TestCompression(t *testing.T) {
	for _, encoding := range allEncodings {
		t.Run(encoding, func(t *testing.T) { testCompression(t, encoding) })
	}
}

func testCompression(t *testing.T, encoding string) {
	body := `{"text":"` + strings.Repeat("sluice ", 50) + `"}`
	var head string
	g := newCompressingGateway(t, encoding)
	g.serve(
		g.change("services", schema.Object{
			"id":  serviceID,
			"url": scriptedUpstream(t, func(nc net.Conn, _ string) { _, _ = io.WriteString(nc, head+"Connection: close\r\n\r\n"+body) }),
		}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		g.change("plugins", schema.Object{
			"id":     "00000003-0000-4000-8000-000000000001",
			"name":   "response-transformer",
			"config": schema.Object{"add": schema.Object{"json": []any{"added:1"}}},
		}),
	)

	const ok, json, takes = "HTTP/1.1 200 OK\r\n", "Content-Type: application/json\r\n", "Accept-Encoding: br, gzip, zstd\r\n"
	for _, test := range []struct {
		name, request, answer string
		zipped, varies        bool
	}{
		{"asked for", takes, ok + json, true, true},
		{"with a weight", "Accept-Encoding: deflate, " + strings.ToUpper(encoding) + "; q=0.1\r\n", ok + json, true, true},
		{"text/html", takes, ok + "Content-Type: text/html; charset=utf-8\r\n", true, true},
		{"an error page", takes, "HTTP/1.1 404 Not Found\r\n" + json, true, true},
		{"not asked for", "", ok + json, false, true},
		{"refused", "Accept-Encoding: " + encoding + ";q=0.0\r\n", ok + json, false, true},
		{"for another proxy", takes + "Via: 1.1 other\r\n", ok + json, false, true},
		{"another type", takes, ok + "Content-Type: image/png\r\n", false, false},
		{"another status", takes, "HTTP/1.1 500 Oops\r\n" + json, false, false},
		{"compressed already", takes, ok + json + "Content-Encoding: compress\r\n", false, false},
	} {
		head = test.answer + "ETag: \"1\"\r\nAccept-Ranges: bytes\r\n"
		r := g.do("GET / HTTP/1.1\r\nHost: h\r\n" + test.request + "\r\n")

		got, etag := r.body, `"1"`
		zipped := r.Header.Get("Content-Encoding") == encoding
		if zipped {
			got, etag = decompress(t, encoding, got), `W/"1"`
		}

		if zipped != test.zipped || (r.Header.Get("Vary") != "") != test.varies ||
			r.Header.Get("ETag") != etag || (r.Header.Get("Accept-Ranges") == "") != zipped {
			t.Errorf("%s: compressed %t, want %t; %v", test.name, zipped, test.zipped, r.Header)
		}
		if !strings.Contains(got, "sluice sluice") || zipped && strings.Contains(test.answer, json) && !strings.Contains(got, "added") {
			t.Errorf("%s: got %q", test.name, got)
		}
	}
}

// One cached entry serves every encoding, and the ETag that a client got revalidates it.
func TestCompressionOfCachedResponses(t *testing.T) {
	body := `"` + strings.Repeat("sluice ", 20_000) + `"`
	api := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "max-age=3600")
		w.Header().Set("ETag", `"1"`)
		_, _ = io.WriteString(w, body)
	})
	g := newCompressingGateway(t, allEncodings...)
	g.serve(
		g.put("services", 1, `"url":%q`, api),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory","cache_control":true}`),
	)

	for _, first := range allEncodings {
		path := "/" + first
		testkit.WaitFor(t, "a hit", func() bool { return g.get(path, "Accept-Encoding: "+first).Header.Get("X-Cache-Status") == "Hit" })

		for _, encoding := range allEncodings {
			r := g.get(path, "Accept-Encoding: "+encoding)
			got := fmt.Sprint(r.Header["X-Cache-Status"], r.Header["Content-Encoding"], r.Header["Vary"], r.Header["Etag"])
			if want := `[Hit] [` + encoding + `] [Accept-Encoding] [W/"1"]`; got != want || decompress(t, encoding, r.body) != body {
				t.Errorf("%s after %s: got %s, want %s and the whole body", encoding, first, got, want)
			}
			if r := g.get(path, "Accept-Encoding: "+encoding, `If-None-Match: W/"1"`); r.StatusCode != 304 {
				t.Errorf("%s after %s: got %d for a conditional request, want 304", encoding, first, r.StatusCode)
			}
		}

		if r := g.get(path); r.body != body || r.Header.Get("ETag") != `"1"` {
			t.Errorf("no encoding after %s: got %d bytes with %v", first, len(r.body), r.Header)
		}
	}
}

// The upstream sends each line only once the client has decoded the one before.
func TestCompressionHoldsNothingBack(t *testing.T) {
	lines := []string{"[1,\n", "2,\n", "3]\n"}
	decoded := make(chan struct{}, len(lines))
	api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		for _, line := range lines {
			_, _ = io.WriteString(w, line)
			w.(http.Flusher).Flush()
			select {
			case <-decoded:
			case <-r.Context().Done():
			}
		}
	})
	g := newCompressingGateway(t, allEncodings...)
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`))

	for _, encoding := range allEncodings {
		nc := g.dialAndSend("GET / HTTP/1.1\r\nHost: h\r\nAccept-Encoding: "+encoding+"\r\n\r\n", testkit.Timeout)
		t.Cleanup(func() { _ = nc.Close() })
		r, err := http.ReadResponse(bufio.NewReader(nc), nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := payload.NewDecoder(r.Body, []string{encoding})
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}

		for _, want := range lines {
			got := make([]byte, len(want))
			if _, err := io.ReadFull(body, got); string(got) != want {
				t.Fatalf("%s: got %q, %v; want %q", encoding, got, err, want)
			}
			decoded <- struct{}{}
		}
		if rest, err := io.ReadAll(body); len(rest) > 0 || err != nil {
			t.Errorf("%s: got %q, %v after the last line", encoding, rest, err)
		}
	}
}
