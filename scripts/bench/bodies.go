package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
)

// The sizes of ordinary bodies, in bytes. The backend writes them in pieces.
const (
	pieceSize    = 4000
	responseSize = 500_000
	uploadSize   = 5_000_000
	eventsSize   = 40_000
)

var bodyFlows = []flow{
	{"500 kB response with a length", "request", 1, bodyFlow{method: "GET", kind: "sized", received: responseSize}.run},
	{"500 kB response, chunked", "request", 1, bodyFlow{method: "GET", kind: "chunked", received: responseSize}.run},
	{"5 MB upload, HTTP/2", "request", 1.1, bodyFlow{method: "POST", kind: "upload", http2: true, sent: uploadSize}.run},
}

// piece is also a server-sent event.
var piece = []byte("data: " + strings.Repeat("x", pieceSize-8) + "\n\n")

// serveBody serves a path below /bodies/, where both proxies buffer as they do by default.
func serveBody(w http.ResponseWriter, r *http.Request, kind string) {
	switch kind {
	case "sized":
		w.Header().Set("Content-Length", strconv.Itoa(responseSize))
		writePieces(w, responseSize)
	case "chunked":
		writePieces(w, responseSize)
	case "events":
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("X-Accel-Buffering", "no")
		writePieces(w, eventsSize)
		<-r.Context().Done()
	case "upload":
		receiveUpload(w, r, uploadSize)
	default:
		http.NotFound(w, r)
	}
}

func writePieces(w http.ResponseWriter, size int) {
	for range size / pieceSize {
		_, _ = w.Write(piece) // the client checks the size
	}
	_ = http.NewResponseController(w).Flush()
}

func receiveUpload(w http.ResponseWriter, r *http.Request, size int64) {
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, r.Body, make([]byte, 256<<10))
	if err != nil || n != size {
		http.Error(w, fmt.Sprintf("%d bytes came: %v", n, err), http.StatusBadRequest)
	}
}

// bodyFlow is a request that eight clients repeat. sent and received are the sizes of the bodies.
type bodyFlow struct {
	method, kind   string
	http2          bool
	sent, received int64
}

func (f bodyFlow) run(ctx context.Context, s *stack, p proxyKind) (int64, error) {
	r := s.newRowClient(testCase{proxy: p, tls: f.http2, http2: f.http2})
	defer r.disconnect()

	body := make([]byte, f.sent)
	return runParallel(ctx, 8, func(ctx context.Context, done *atomic.Int64) error {
		for ctx.Err() == nil {
			// The last request completes, because its CPU time counts.
			if err := f.send(context.WithoutCancel(ctx), r, body); err != nil {
				return err
			}
			done.Add(1)
		}
		return nil
	})
}

func (f bodyFlow) send(ctx context.Context, r *rowClient, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, f.method, r.stack.url(r.row)+"/bodies/"+f.kind, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := r.transport.RoundTrip(request)
	if err != nil {
		return err
	}

	n, err := io.Copy(io.Discard, response.Body)
	if response.StatusCode != http.StatusOK || n != f.received || f.http2 != (response.ProtoMajor == 2) {
		err = errors.Join(err, fmt.Errorf("unexpected response %s %d with %d bytes", response.Proto, response.StatusCode, n))
	}
	return errors.Join(err, response.Body.Close())
}

// readEvents requests an event stream, and reads until it falls silent.
func readEvents(c net.Conn) error {
	if _, err := io.WriteString(c, "GET /bodies/events HTTP/1.1\r\nHost: bench\r\n\r\n"); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil) //nolint:bodyclose // the stream ends with its connection
	if err != nil {
		return err
	}

	if _, err := io.CopyN(io.Discard, response.Body, eventsSize); err != nil {
		return fmt.Errorf("read events with status %d: %w", response.StatusCode, err)
	}
	return nil
}
