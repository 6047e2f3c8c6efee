package http2_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// rawClient is a client that sends and reads individual frames.
type rawClient struct {
	*wire.Framer

	t  *testing.T
	nc net.Conn
}

func newRawClient(t *testing.T, address string) *rawClient {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	_, _ = io.WriteString(nc, wire.ClientPreface)
	p := &rawClient{Framer: wire.NewFramer(nc, nc), t: t, nc: nc}
	p.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	p.AllowIllegalWrites = true
	if err := p.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	return p
}

// sendHeaders sends a request's headers.
func (p *rawClient) sendHeaders(id uint32, end bool, pairs ...string) {
	p.t.Helper()
	var block bytes.Buffer
	enc := hpack.NewEncoder(&block)
	for i := 0; i < len(pairs); i += 2 {
		_ = enc.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
	}
	if err := p.WriteHeaders(wire.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: end}); err != nil {
		p.t.Fatal(err)
	}
}

// readHeaders reads all header blocks of a response, omitting Date.
func (p *rawClient) readHeaders() (all [][]string) {
	p.t.Helper()
	for {
		f, err := p.ReadFrame()
		if err != nil {
			p.t.Fatal(err)
		}
		switch f := f.(type) {
		case *wire.MetaHeadersFrame:
			var head []string
			for _, field := range f.Fields {
				if field.Name != "date" {
					head = append(head, field.Name+": "+field.Value)
				}
			}
			if all = append(all, head); f.StreamEnded() {
				return all
			}
		case *wire.DataFrame:
			if f.StreamEnded() {
				return all
			}
		case *wire.RSTStreamFrame, *wire.GoAwayFrame:
			p.t.Fatalf("got %v", f)
		}
	}
}

// TestContentLengthWithoutBody checks which responses without a body have a Content-Length.
func TestContentLengthWithoutBody(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		var early pdk.Header
		early.Add("Link", "</a.css>")
		early.Add("Content-Length", "5")
		early.Add("Trailer", "X-Sum")
		if err := r.Informational(103, &early); err != nil {
			t.Error(err)
		}

		x.Source = pdk.SourceUpstream
		x.Response.Status, x.Response.ContentLength = 200, 5
		if x.Request.RawPath == "/204" {
			x.Response.Status = 204
		}
		x.Response.Header.Add("Content-Length", "5")
		if err := r.Send(x, nil); err != nil {
			t.Error(err)
		}
	}, nil)

	p := newRawClient(t, address)
	for i, test := range []struct {
		method, path string
		want         []string
	}{
		{"HEAD", "/", []string{":status: 200", "content-length: 5"}},
		{"HEAD", "/204", []string{":status: 204"}},
		{"GET", "/204", []string{":status: 204"}},
	} {
		p.sendHeaders(uint32(2*i+1), true, ":method", test.method, ":scheme", "http", ":path", test.path, ":authority", "h")
		if diff := cmp.Diff([][]string{{":status: 103", "link: </a.css>"}, test.want}, p.readHeaders()); diff != "" {
			t.Errorf("%s %s (-want +got):\n%s", test.method, test.path, diff)
		}
	}
}

// TestTrailersWithoutBody checks that request trailers are delivered when there is no body and all
// frames arrive together.
func TestTrailersWithoutBody(t *testing.T) {
	got := make(chan string, 1)
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.Body != nil {
			_, _ = io.Copy(io.Discard, x.Request.Body)
		}
		got <- x.Request.Trailer.Get("sum")
		_ = x.ExitBody(200, "", nil)
		_ = r.Send(x, nil)
	}, nil)
	p := newRawClient(t, address)
	var both bytes.Buffer
	p.Framer = wire.NewFramer(&both, p.nc)
	p.sendHeaders(1, false, ":method", "POST", ":scheme", "http", ":path", "/", ":authority", "h")
	p.sendHeaders(1, true, "sum", "1")
	if _, err := p.nc.Write(both.Bytes()); err != nil {
		t.Fatal(err)
	}
	if sum := <-got; sum != "1" {
		t.Errorf("the trailer is %q", sum)
	}
}

// TestNotModifiedKeepsContentLength checks that a 304 keeps its Content-Length, as in HTTP/1.
func TestNotModifiedKeepsContentLength(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Source, x.Response.Status, x.Response.ContentLength = pdk.SourceUpstream, 304, 0
		x.Response.Header.Add("Content-Length", "20")
		_ = r.Send(x, nil)
	}, nil)
	resp, err := newClient(t).Get("http://" + address)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got := resp.Header.Get("Content-Length"); got != "20" {
		t.Errorf("the length is %q", got)
	}
}

// TestFilterOnEmptyBody checks that a filtered response without a body ends with its headers, as a gRPC
// trailers-only response must, and that a filter can add a body.
func TestFilterOnEmptyBody(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Source = pdk.SourceUpstream
		x.Response.Status, x.Response.ContentLength = 200, -1
		x.Response.Header.Add("grpc-status", "5")

		err := r.Send(x, func(chunk []byte, last bool) ([]byte, error) {
			switch {
			case !last || len(chunk) > 0:
				t.Errorf("the filter gets %q, %v", chunk, last)
			case x.Request.RawPath == "/more":
				return []byte("more"), nil
			case x.Request.RawPath == "/fails":
				return nil, errors.New("no")
			}
			return chunk, nil
		})
		if (err != nil) != (x.Request.RawPath == "/fails") {
			t.Error(err)
		}
	}, nil)

	p := newRawClient(t, address)
	for i, test := range []struct{ path, want string }{{"/", "head"}, {"/more", "more"}, {"/fails", "reset"}} {
		p.sendHeaders(uint32(2*i+1), true, ":method", "POST", ":scheme", "http", ":path", test.path, ":authority", "h")
		for got := ""; got == ""; {
			f, err := p.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}

			switch f := f.(type) {
			case *wire.MetaHeadersFrame:
				if f.StreamEnded() {
					got = "head"
				}
			case *wire.DataFrame:
				got = string(f.Data())
			case *wire.RSTStreamFrame:
				got = "reset"
			}

			if got != "" && got != test.want {
				t.Errorf("%s: got %q, want %q", test.path, got, test.want)
			}
		}
	}
}

// TestHeadersOutliveTheirList checks that a request keeps its own headers while later requests reuse the
// list that they were decoded into.
func TestHeadersOutliveTheirList(t *testing.T) {
	const requests = 40 // with up to 40 headers, so that some outgrow a pooled list
	var arrived, clients sync.WaitGroup
	arrived.Add(requests)
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		arrived.Done()
		arrived.Wait()
		_ = x.ExitBody(200, "", []byte(x.Request.RawPath+" "+strings.Join(x.Request.Header.Values(nil, "x-n"), "")))
		_ = r.Send(x, nil)
	}, nil)
	client := newClient(t)
	for n := range requests {
		clients.Go(func() {
			name := strconv.Itoa(n)
			request, _ := http.NewRequest(http.MethodGet, "http://"+address+"/"+name, nil)
			request.Header["X-N"] = slices.Repeat([]string{name}, n)
			response, err := client.Do(request)
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = response.Body.Close() }()
			if got, err := io.ReadAll(response.Body); err != nil || string(got) != "/"+name+" "+strings.Repeat(name, n) {
				t.Errorf("request %d: got %q, %v", n, got, err)
			}
		})
	}
	clients.Wait()
}
