package message_test

import (
	"io"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// closedSource is a connection at its end that records whether it was read.
type closedSource struct{ wasRead bool }

func (s *closedSource) Read([]byte) (int, error) {
	s.wasRead = true
	return 0, io.EOF
}

// TestReadyPredictsRead buffers every prefix of a body, and compares Ready with what the next Read does.
func TestReadyPredictsRead(t *testing.T) {
	for name, test := range map[string]struct {
		wire       string
		length     int64
		untilClose bool
		trailers   int
	}{
		"empty":       {},
		"length":      {wire: "hello", length: 5},
		"until close": {wire: "hello", length: -1, untilClose: true},
		"chunked":     {wire: "5;a=b\r\nhello\r\n1\r\n!\r\n0\r\n\r\n", length: -1},
		"trailers":    {wire: "5\r\nhello\r\n0\r\nA: 1\r\nB: 2\r\n\r\n", length: -1, trailers: 2},
		"malformed":   {wire: "2\r\nhi\r\nzz\r\n", length: -1},
	} {
		t.Run(name, func(t *testing.T) {
			for buffered := range len(test.wire) + 1 {
				var (
					body    message.Body
					source  closedSource
					trailer pdk.Header
				)
				body.Start(&source, []byte(test.wire+" "), 0, buffered, test.length, test.untilClose, &trailer, 0)

				for err := error(nil); err == nil; {
					ready := body.Ready()
					if _, err = body.Read(make([]byte, 2)); ready == source.wasRead {
						t.Fatalf("with %q buffered: ready is %v, and so is whether Read used the connection", test.wire[:buffered], ready)
					}
				}

				if buffered == len(test.wire) && trailer.Len() != test.trailers {
					t.Errorf("got %d trailers, want %d", trailer.Len(), test.trailers)
				}
			}
		})
	}
}
