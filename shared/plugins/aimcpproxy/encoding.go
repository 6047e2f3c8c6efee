package aimcpproxy

import (
	"io"
	"net/http"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// encodingOf returns a header with only the Content-Encoding of from.
func encodingOf(from http.Header) *pdk.Header {
	var h pdk.Header
	for _, value := range from.Values("Content-Encoding") {
		h.Add("Content-Encoding", value)
	}
	return &h
}

// decodedBody decompresses a response, which some servers compress unasked. It reads nothing before the first Read,
// so that a silent stream does not delay its headers.
type decodedBody struct {
	x       *pdk.Exchange
	from    io.Reader
	pending []string // the content codings that have no decoder in the from reader yet
}

func newDecodedBody(x *pdk.Exchange, body io.Reader, h *pdk.Header) *decodedBody {
	return &decodedBody{x: x, from: body, pending: payload.Codings(h.Fields())}
}

// Read implements io.Reader.
func (b *decodedBody) Read(p []byte) (int, error) {
	decoded, err := payload.NewDecoderFor(b.x, b.from, b.pending)
	if err != nil {
		return 0, err
	}
	b.from = decoded
	b.pending = nil
	return decoded.Read(p)
}
