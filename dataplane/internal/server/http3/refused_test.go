package http3_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestRefusedRequests holds that requests are answered with the same refusals as over HTTP/2, and
// that those are reset whose trailers are none.
func TestRefusedRequests(t *testing.T) {
	address, _ := start(t, tell, nil)
	on, _ := dial(t, address)
	pseudo := func(method, path, authority string, more ...string) []byte {
		return head(append([]string{":method", method, ":scheme", "https", ":authority", authority, ":path", path}, more...)...)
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
		{"no host", head(":method", "GET", ":scheme", "https", ":path", "/"), ":status: 400"},
		{"connect", head(":method", "CONNECT", ":authority", "a.test:443"), ":status: 405"},
		{"long path", pseudo("GET", "/"+strings.Repeat("~", 9000), "a.test"), ":status: 414"},
		{"very long path", pseudo("GET", "/"+strings.Repeat("~", 90_000), "a.test"), ":status: 414"},
		{"long field", get("x", strings.Repeat("~", 9000)), ":status: 494"},
		{"connection-specific header", get("connection", "close"), ":status: 400"},
		{"line end", get("x", "a\r\nb: c"), ":status: 400"},
		{"capitals", get("X", "a"), ":status: 400"},
		{"length", get("content-length", "+1"), ":status: 400"},
		{"field without a name in a very long head", get("", "a", "x", strings.Repeat("~", 90_000)), ":status: 494"},
		{"very long trailers", append(get(), head("a", "b", "x", strings.Repeat("~", 90_000))...), malformed},
		{"trailers with a path", append(get(), head(":path", "/admin")...), malformed},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := exchange(t, on, test.frames); !strings.Contains(got, test.want) {
				t.Errorf("got %.200q, want %s", got, test.want)
			}
		})
	}
}

// TestFieldsAsSent holds that upstreams and plugins get the fields in the client's order, and all
// of them.
func TestFieldsAsSent(t *testing.T) {
	address, _ := start(t, func(x *pdk.Exchange, r proxy.Responder) {
		for _, f := range x.Request.Header.Fields() {
			x.Response.Header.Add(f.Name, f.Value)
		}
		_ = x.ExitBody(200, "", nil)
		_ = r.Send(x, nil)
	}, nil)
	on, _ := dial(t, address)
	if got := exchange(t, on, get("x-b", "1", "x-a", "2", "trailer", "x-sum", "x-b", "3")); !strings.Contains(got, "x-b: 1\nx-a: 2\ntrailer: x-sum\nx-b: 3\n") {
		t.Errorf("the fields are\n%s", got)
	}
}

// TestBodiesOfAnotherLength holds that a body is not taken for whole that has another length than
// was announced.
func TestBodiesOfAnotherLength(t *testing.T) {
	address, _ := start(t, tell, nil)
	on, _ := dial(t, address)
	for length, want := range map[string]bool{"4": false, "5": true, "6": false} {
		read := exchangeBody(t, on, get("content-length", length), frame(0, []byte("hel")), frame(0, []byte("lo")))
		if got := read == "hello"; got != want {
			t.Errorf("announced %s, read %q", length, read)
		}
	}
}

// TestMisplacedFrames holds that frames end the connection that may not be where they are (RFC
// 9114, 7.2).
func TestMisplacedFrames(t *testing.T) {
	address, _ := start(t, tell, nil)
	for name, test := range map[string]struct {
		request, control []byte
		want             quic.ApplicationErrorCode
	}{
		"body without head":       {frame(0, []byte("a")), nil, 0x105},
		"settings of a request":   {append(get(), frame(4, nil)...), nil, 0x105},
		"body behind trailers":    {append(append(get(), head("a", "b")...), frame(0, []byte("a"))...), nil, 0x105},
		"no settings":             {nil, []byte{0, 7, 1, 0}, 0x10a},
		"settings twice":          {nil, []byte{0, 4, 0, 4, 0}, 0x105},
		"settings of HTTP/2":      {nil, []byte{0, 4, 2, 3, 1}, 0x109},
		"settings that are cut":   {nil, []byte{0, 4, 1, 6}, 0x106},
		"a push":                  {nil, []byte{1, 0}, 0x103},
		"a request's frame there": {nil, []byte{0, 4, 0, 0, 0}, 0x105},
	} {
		t.Run(name, func(t *testing.T) {
			on, err := quic.DialAddr(t.Context(), address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil) //nolint:gosec // the test's own
			if err != nil {
				t.Fatal(err)
			}
			if test.control != nil {
				s, err := on.OpenUniStream()
				if err != nil {
					t.Fatal(err)
				}
				_, _ = s.Write(test.control)
				if name == "settings that are cut" {
					_ = s.Close()
				}
			} else {
				exchange(t, on, test.request)
			}
			<-on.Context().Done()
			if got, ok := cause(on); !ok || got.ErrorCode != test.want {
				t.Errorf("got %v, want %#x", got, test.want)
			}
		})
	}
}
