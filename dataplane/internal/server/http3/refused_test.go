package http3_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestRefusedRequests checks that invalid requests get the same error responses as over HTTP/2, and
// that invalid trailers reset the stream.
func TestRefusedRequests(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	qc, _ := dial(t, address)
	pseudo := func(method, path, authority string, more ...string) []byte {
		return headersFrame(append([]string{":method", method, ":scheme", "https", ":authority", authority, ":path", path}, more...)...)
	}

	const malformed = "canceled by remote with error code 270"
	for _, test := range []struct {
		name   string
		frames []byte
		want   string
	}{
		{"escape", pseudo("GET", "/a%zz", "a.test"), ":status: 400"},
		{"no path", pseudo("GET", "a", "a.test"), ":status: 400"},
		{"asterisk", pseudo("GET", "*", "a.test"), ":status: 400"},
		{"absolute", pseudo("GET", "https://a.test/", "a.test"), ":status: 400"},
		{"method", pseudo("G T", "/", "a.test"), ":status: 400"},
		{"host", pseudo("GET", "/", "a b"), ":status: 400"},
		{"user in the host", pseudo("GET", "/", "u@a.test"), ":status: 400"},
		{"two hosts", pseudo("GET", "/", "a.test", "host", "b.test"), ":status: 400"},
		{"no host", headersFrame(":method", "GET", ":scheme", "https", ":path", "/"), ":status: 400"},
		{"connect", headersFrame(":method", "CONNECT", ":authority", "a.test:443"), ":status: 405"},
		{"long path", pseudo("GET", "/"+strings.Repeat("~", 9000), "a.test"), ":status: 414"},
		{"very long path", pseudo("GET", "/"+strings.Repeat("~", 90_000), "a.test"), ":status: 414"},
		{"long field", getFrame("x", strings.Repeat("~", 9000)), ":status: 494"},
		{"connection-specific header", getFrame("connection", "close"), ":status: 400"},
		{"line end", getFrame("x", "a\r\nb: c"), ":status: 400"},
		{"capitals", getFrame("X", "a"), ":status: 400"},
		{"length", getFrame("content-length", "+1"), ":status: 400"},
		{"empty length", getFrame("content-length", ""), ":status: 400"},
		{"field without a name in a very long head", getFrame("", "a", "x", strings.Repeat("~", 90_000)), ":status: 494"},
		{"very long trailers", append(getFrame(), headersFrame("a", "b", "x", strings.Repeat("~", 90_000))...), malformed},
		{"trailers with a path", append(getFrame(), headersFrame(":path", "/admin")...), malformed},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := responseFields(t, qc, test.frames); !strings.Contains(got, test.want) {
				t.Errorf("got %.200q, want %s", got, test.want)
			}
		})
	}
}

// TestHeaderOrderIsPreserved checks that plugins and upstreams get all headers, in the client's order.
func TestHeaderOrderIsPreserved(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		for _, f := range x.Request.Header.Fields() {
			x.Response.Header.Add(f.Name, f.Value)
		}
		_ = x.ExitBody(200, "", nil)
		_ = r.Send(x, nil)
	}, nil)
	qc, _ := dial(t, address)
	if got := responseFields(t, qc,
		getFrame("x-b", "1", "x-a", "2", "trailer", "x-sum", "x-b", "3"),
	); !strings.Contains(got, "x-b: 1\nx-a: 2\ntrailer: x-sum\nx-b: 3\n") {
		t.Errorf("the fields are\n%s", got)
	}
}

// TestContentLengthMismatch checks that a body whose length differs from Content-Length is not treated
// as complete.
func TestContentLengthMismatch(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	qc, _ := dial(t, address)
	for length, want := range map[string]bool{"4": false, "5": true, "6": false} {
		read := responseBody(t, qc, getFrame("content-length", length), frame(0, []byte("hel")), frame(0, []byte("lo")))
		if got := read == "hello"; got != want {
			t.Errorf("announced %s, read %q", length, read)
		}
	}
}

// TestMisplacedFrames checks that a frame on the wrong stream or in the wrong order closes the
// connection (RFC 9114, 7.2).
func TestMisplacedFrames(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	for name, test := range map[string]struct {
		request, control []byte
		want             quic.ApplicationErrorCode
	}{
		"body without head":       {frame(0, []byte("a")), nil, 0x105},
		"settings of a request":   {append(getFrame(), frame(4, nil)...), nil, 0x105},
		"body behind trailers":    {append(append(getFrame(), headersFrame("a", "b")...), frame(0, []byte("a"))...), nil, 0x105},
		"no settings":             {nil, []byte{0, 7, 1, 0}, 0x10a},
		"settings twice":          {nil, []byte{0, 4, 0, 4, 0}, 0x105},
		"settings of HTTP/2":      {nil, []byte{0, 4, 2, 3, 1}, 0x109},
		"settings that are cut":   {nil, []byte{0, 4, 1, 6}, 0x106},
		"a push":                  {nil, []byte{1, 0}, 0x103},
		"a request's frame there": {nil, []byte{0, 4, 0, 0, 0}, 0x105},
	} {
		t.Run(name, func(t *testing.T) {
			qc, err := quic.DialAddr(t.Context(), address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil)
			if err != nil {
				t.Fatal(err)
			}

			if test.control != nil {
				s, err := qc.OpenUniStream()
				if err != nil {
					t.Fatal(err)
				}
				_, _ = s.Write(test.control)
				if name == "settings that are cut" {
					_ = s.Close()
				}
			} else {
				responseFields(t, qc, test.request)
			}

			<-qc.Context().Done()
			if got, ok := closeError(qc); !ok || got.ErrorCode != test.want {
				t.Errorf("got %v, want %#x", got, test.want)
			}
		})
	}
}
