package http3_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/quicvarint"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// frame encodes an HTTP/3 frame (RFC 9114, 7.1).
func frame(kind uint64, payload []byte) []byte {
	return append(quicvarint.Append(quicvarint.Append(nil, kind), uint64(len(payload))), payload...)
}

// headersFrame encodes a HEADERS frame from name-value pairs.
func headersFrame(pairs ...string) []byte {
	var block bytes.Buffer
	e := qpack.NewEncoder(&block)
	for i := 0; i < len(pairs); i += 2 {
		_ = e.WriteField(qpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
	}
	return frame(1, block.Bytes())
}

func getFrame(more ...string) []byte {
	return headersFrame(append([]string{":method", "GET", ":scheme", "https", ":authority", "a.test", ":path", "/"}, more...)...)
}

// responseFields sends frames as a request and returns the response's headers and trailers, one per
// line.
func responseFields(t *testing.T, qc *quic.Conn, frames ...[]byte) string {
	t.Helper()
	lines, _ := roundTrip(t, qc, frames...)
	return lines
}

// responseBody sends frames as a request and returns the response body.
func responseBody(t *testing.T, qc *quic.Conn, frames ...[]byte) string {
	t.Helper()
	_, body := roundTrip(t, qc, frames...)
	return body
}

// closeError returns the error that the server closed the connection with.
func closeError(qc *quic.Conn) (err *quic.ApplicationError, ok bool) {
	return errors.AsType[*quic.ApplicationError](context.Cause(qc.Context()))
}

func roundTrip(t *testing.T, qc *quic.Conn, frames ...[]byte) (head, body string) {
	t.Helper()
	s, err := qc.OpenStreamSync(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	_ = s.SetDeadline(time.Now().Add(testkit.Timeout))
	_, _ = s.Write(bytes.Join(frames, nil)) // the server may stop reading early
	_ = s.Close()

	var lines, text strings.Builder
	for r := quicvarint.NewReader(s); ; {
		kind, err := quicvarint.Read(r)
		if err == io.EOF { //nolint:errorlint // the error is never wrapped
			return lines.String(), text.String()
		}
		if err != nil {
			return err.Error(), ""
		}

		size, err := quicvarint.Read(r)
		if err != nil {
			t.Fatal(err)
		}
		payload := make([]byte, size)
		if _, err := io.ReadFull(r, payload); err != nil {
			t.Fatal(err)
		}

		if kind != 1 {
			text.Write(payload)
			continue
		}
		next := qpack.NewDecoder().Decode(payload)
		for f, err := next(); err == nil; f, err = next() {
			lines.WriteString(f.Name + ": " + f.Value + "\n")
		}
	}
}

// TestTrailersWithoutBody checks that undeclared trailers are delivered for a request without a body.
func TestTrailersWithoutBody(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	qc, _ := dial(t, address)
	if got := responseFields(t, qc, getFrame(), headersFrame("x-sum", "1")); !strings.HasSuffix(got, "\nx-sum: 1\n") || !strings.Contains(got, "body=true") {
		t.Errorf("the answer is %q", got)
	}
}
