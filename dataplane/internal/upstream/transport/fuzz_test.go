package transport

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// scriptedConn is a connection that returns fixed data, step bytes at a time.
type scriptedConn struct {
	net.Conn
	data []byte
	step int
}

func (s *scriptedConn) Read(p []byte) (int, error) {
	if len(s.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p, s.data[:min(s.step, len(s.data))])
	s.data = s.data[n:]
	return n, nil
}

func (s *scriptedConn) Write(p []byte) (int, error)      { return len(p), nil }
func (s *scriptedConn) Close() error                     { return nil }
func (s *scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (s *scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// FuzzResponse parses a response both at once and in small reads, and compares with net/http: any
// response accepted here must be accepted there with the same meaning.
func FuzzResponse(f *testing.F) {
	for _, s := range []string{
		"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc",
		"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabcdef",
		"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc",
		"HTTP/1.1 200\r\n\r\nabc",
		"HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nContent-Length: 0\r\n\r\n",
		"HTTP/1.1 204 No Content\r\nContent-Length: 4\r\n\r\n",
		"HTTP/1.1 304 Not Modified\r\nContent-Length: 4\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n1;x\r\nd\r\n0\r\nA: b\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0003\r\nabc\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3  \r\nabc\r\n0 \t\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n-1\r\nabc\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 3\r\n\r\nabc",
		"HTTP/1.1 200 OK\r\nContent-Length: 03\r\n\r\nabc",
		"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\na",
		"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n",
		"HTTP/1.1 200 OK\nContent-Length: 1\n\na",
		"HTTP/1.1 200 OK\r\nA: b\r\n c\r\n\r\n",
		"HTTP/1.1 200 OK\r\nA : b\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Type: \x00\r\n\r\n",
		"HTTP/2.0 200 OK\r\n\r\n",
		"HTTP/1.1 200 O\rK\r\n\r\n",
		"",
	} {
		f.Add([]byte(s), false)
		f.Add([]byte(s), true)
	}

	tr := New(Options{})
	f.Cleanup(func() { _ = tr.Close() })
	f.Fuzz(func(t *testing.T, data []byte, head bool) {
		one, got := parseWithTransport(t, tr, data, len(data)+1, head)
		two, again := parseWithTransport(t, tr, data, 1, head)
		if one != two || got != again {
			t.Fatalf("whole: %v %+v\nin pieces: %v %+v", one, got, two, again)
		}
		if !one {
			return
		}

		got.header = "" // net/http does not preserve header order
		want, err := parseWithNetHTTP(dropInvalidHeaders(data), head)
		if err != nil {
			t.Fatalf("accepted %+v, but net/http says: %v", got, err)
		}
		if want != got {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}

// parsedResponse is the response as a client sees it.
type parsedResponse struct {
	status int
	body   string
	whole  bool // the body was complete
	header string
}

func parseWithTransport(t *testing.T, tr *Transport, data []byte, step int, head bool) (accepted bool, s parsedResponse) {
	e := newEndpoint(tr, EndpointKey{Network: "tcp", Address: "a.test:80", Protocol: HTTP1}, nil)
	x, c := new(pdk.Exchange), new(Call)
	x.Upstream.Method, x.Upstream.Path = "GET", "/"
	if head {
		x.Upstream.Method = "HEAD"
	}

	trip := newRoundTrip(tr.options.MaxHeaderBytes)
	trip.pool = e.shared
	if err := trip.prepare(e, x, c); err != nil {
		t.Fatal(err)
	}

	if err := trip.run(newConn(&scriptedConn{data: data, step: step}, nil), false, x, c); err != nil {
		if x.Response.Body != nil || x.Response.Status != 0 {
			t.Errorf("response after an error: %+v", &x.Response)
		}
		trip.abandon(x)
		if x.Response.Header.Len() != 0 {
			t.Errorf("header after an error: %v", x.Response.Header.Fields())
		}
		return false, s
	}

	s.status, s.whole = x.Response.Status, true
	for _, f := range x.Response.Header.Fields() {
		s.header += strings.ToLower(f.Name) + ":" + f.Value + "\n"
	}
	if x.Response.Body != nil {
		b, err := io.ReadAll(x.Response.Body)
		s.body, s.whole = string(b), err == nil
		if !s.whole {
			s.body = "" // the length of a truncated body is not compared
		}
	}

	s.header = strings.Clone(s.header)
	trip.Release()
	e.close()
	return true, s
}

// dropInvalidHeaders removes the header lines with invalid names. The transport drops them, but
// net/http rejects the whole response.
func dropInvalidHeaders(data []byte) (out []byte) {
	for interim := true; interim; {
		head, rest, whole := bytes.Cut(data, []byte("\r\n\r\n"))
		if !whole {
			break
		}
		for i, line := range bytes.Split(head, []byte("\r\n")) {
			name, _, _ := bytes.Cut(line, []byte{':'})
			odd := bytes.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r == 0x7f })
			if i == 0 || odd || message.ValidName(string(name)) {
				out = append(append(out, line...), "\r\n"...)
			}
		}
		out = append(out, "\r\n"...)
		interim, data = len(head) > 9 && head[9] == '1', rest
	}
	return append(out, data...)
}

func parseWithNetHTTP(data []byte, head bool) (s parsedResponse, err error) {
	br := bufio.NewReader(bytes.NewReader(data))
	method := "GET"
	if head {
		method = "HEAD"
	}
	for {
		r, err := http.ReadResponse(br, &http.Request{Method: method})
		if err != nil {
			return s, err
		}
		if r.StatusCode >= 100 && r.StatusCode < 200 {
			continue
		}
		b, err := io.ReadAll(r.Body)
		s.status, s.whole = r.StatusCode, err == nil
		if s.whole {
			s.body = string(b)
		}
		return s, nil
	}
}
