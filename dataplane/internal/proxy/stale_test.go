package proxy_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A client with a slow upload does not get a 400 if the upstream closes the pooled connection in the
// meantime.
func TestStaleConnectionDuringUpload(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()

	go func() {
		for n := 1; ; n++ {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				br := bufio.NewReader(c)
				for k := 1; ; k++ {
					if n == 1 && k == 2 {
						_, _ = br.ReadByte()
						return
					}
					r, err := http.ReadRequest(br)
					if err != nil {
						return
					}
					_, _ = io.Copy(io.Discard, r.Body)
					_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
				}
			}()
		}
	}()

	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": "http://" + ln.Addr().String()}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "request_buffering": false, "service": schema.Object{"id": serviceID}}),
	)
	g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")

	nc := g.dialAndSend("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\n", testkit.Timeout)
	defer func() { _ = nc.Close() }()
	time.Sleep(200 * time.Millisecond) // a slow client; any longer pause works too
	_, _ = io.WriteString(nc, "abc")

	r, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := io.ReadAll(r.Body)
	t.Logf("%d %s", r.StatusCode, b)
	if r.StatusCode/100 == 4 {
		t.Errorf("%d %s", r.StatusCode, strings.TrimSpace(string(b)))
	}
}
