package transport

import (
	"bytes"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// IsEventStream reports whether headers announce server-sent events.
func IsEventStream(h *pdk.Header) bool {
	media, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	return pdk.EqualFold(strings.TrimSpace(media), "text/event-stream")
}

// detachHeaders makes the response's strings point into a copy of head, so that they no longer need the read
// buffer. That pays off only for a response that stays open. Like setResponse, it must not be inlined.
//
//go:noinline
func (t *roundTrip) detachHeaders(h *pdk.Header, head []byte, maxLine int) {
	truncateHeader(h, t.priorHeaders)
	_ = t.resp.Parse(bytes.Clone(head), h, false, maxLine) // these bytes were parsed before
	t.detached = true
}

// IdleBuffer is called by the response body before it waits with an empty buffer. After detachHeaders, it gives
// back the read buffer and returns a small one.
func (t *roundTrip) IdleBuffer(current []byte) []byte {
	if !t.detached || t.in == nil {
		return current
	}

	rawio.PutBuffer(t.inBuf)
	t.in = nil
	t.inBuf = nil
	return make([]byte, minBodyBuffer)
}
