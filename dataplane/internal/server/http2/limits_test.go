package http2_test

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestHeaderLimits checks that the header limits match nginx's: names and values count at their
// compressed size, so they may be longer than in HTTP/1.
func TestHeaderLimits(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		_ = x.ExitBody(200, "", nil)
		_ = r.Send(x, nil)
	}, nil)

	many := func(n, size int) (fields []string) {
		for i := range n {
			fields = append(fields, "x-"+strconv.Itoa(i), strings.Repeat("a", size))
		}
		return fields
	}

	for _, test := range []struct {
		name, path string
		fields     []string
		want       string
	}{
		{"path that compresses well", strings.Repeat("a", 13000), nil, "200"}, // 5 bits per character
		{"path that does not", strings.Repeat("~", 8200), nil, "414"},
		{"long path", strings.Repeat("a", 14000), nil, "414"},
		{"path that is not kept", strings.Repeat("a", 100_000), nil, "414"},
		{"query", "?" + strings.Repeat("a", 14000), nil, "414"},
		{"value that compresses well", "", []string{"x", strings.Repeat("a", 13000)}, "200"},
		{"long value", "", []string{"x", strings.Repeat("a", 14000)}, "494"},
		{"long name", "", []string{strings.Repeat("a", 14000), "x"}, "494"},
		{"values that are long together", "", many(4, 9000), "494"},
		{"values that are not", "", many(3, 9000), "200"},
		{"many fields", "", many(990, 1), "200"},
		{"too many fields", "", many(1001, 1), "494"},
		{"many more", "", many(5000, 1), "494"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newRawClient(t, address)
			var block bytes.Buffer
			enc := hpack.NewEncoder(&block)
			for i, fields := 0, append([]string{
				":method", "GET", ":scheme", "http", ":authority", "h", ":path", "/" + test.path,
			}, test.fields...); i < len(fields); i += 2 {
				_ = enc.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
			}

			part := block.Next(16 << 10)
			if err := p.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: part, EndStream: true, EndHeaders: block.Len() == 0}); err != nil {
				t.Fatal(err)
			}
			for block.Len() > 0 {
				part = block.Next(16 << 10)
				if err := p.WriteContinuation(1, block.Len() == 0, part); err != nil {
					t.Fatal(err)
				}
			}

			if got := p.readHeaders()[0][0]; got != ":status: "+test.want {
				t.Errorf("got %q, want %s", got, test.want)
			}
		})
	}
}
