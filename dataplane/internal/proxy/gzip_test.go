package proxy_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// TestGzip checks that the same responses are compressed as by nginx with the same directives.
func TestGzip(t *testing.T) {
	body := `{"text":"` + strings.Repeat("sluice ", 50) + `"}`
	var head string
	g := newGateway(t, func(o *proxy.Options) {
		o.Gzip = &respond.Gzip{Types: []string{"application/json"}, MinLength: 20, Level: 1, Vary: true}
	})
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

	const ok, json, takes = "HTTP/1.1 200 OK\r\n", "Content-Type: application/json\r\n", "Accept-Encoding: br, gzip\r\n"
	for _, test := range []struct {
		name, request, answer string
		zipped, varies        bool
	}{
		{"asked for", takes, ok + json, true, true},
		{"with a weight", "Accept-Encoding: deflate, GZIP; q=0.1\r\n", ok + json, true, true},
		{"text/html", takes, ok + "Content-Type: text/html; charset=utf-8\r\n", true, true},
		{"an error page", takes, "HTTP/1.1 404 Not Found\r\n" + json, true, true},
		{"not asked for", "", ok + json, false, true},
		{"refused", "Accept-Encoding: gzip;q=0.0\r\n", ok + json, false, true},
		{"for another proxy", takes + "Via: 1.1 other\r\n", ok + json, false, true},
		{"another type", takes, ok + "Content-Type: image/png\r\n", false, false},
		{"another status", takes, "HTTP/1.1 500 Oops\r\n" + json, false, false},
		{"compressed already", takes, ok + json + "Content-Encoding: br\r\n", false, false},
	} {
		head = test.answer + "ETag: \"1\"\r\nAccept-Ranges: bytes\r\n"
		r := g.do("GET / HTTP/1.1\r\nHost: h\r\n" + test.request + "\r\n")

		got, etag := r.body, `"1"`
		zipped := r.Header.Get("Content-Encoding") == "gzip"
		if zipped {
			z, err := gzip.NewReader(bytes.NewReader([]byte(got)))
			if err != nil {
				t.Fatalf("%s: %v", test.name, err)
			}
			plain, err := io.ReadAll(z)
			if err != nil {
				t.Errorf("%s: %v", test.name, err)
			}
			got, etag = string(plain), `W/"1"`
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
