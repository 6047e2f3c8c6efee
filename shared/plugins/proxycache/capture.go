package proxycache

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// recorder copies an upstream's body while it is read.
type recorder struct {
	source  pdk.Body
	trailer *pdk.Header
	body    []byte
	// length is the announced length, or -1. limit is the most that may be stored.
	length, limit int64
	// dropped is set once the body will not be stored.
	ended, dropped bool
}

// Read implements pdk.Body.
func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	source, ok := r.source.(interface{ Done() bool })
	r.add(p[:n], errors.Is(err, io.EOF) || err == nil && ok && source.Done())
	return n, err
}

// Done lets the server finish the response without another Read.
func (r *recorder) Done() bool { return r.ended }

// Ready reports whether Read would return at once.
func (r *recorder) Ready() bool {
	source, ok := r.source.(interface{ Ready() bool })
	return ok && source.Ready()
}

func (r *recorder) add(piece []byte, last bool) {
	r.ended = last
	size := int64(len(r.body) + len(piece))
	if r.dropped || max(size, r.length) > r.limit || last && (r.trailer.Len() > 0 || r.length >= 0 && size != r.length) {
		r.drop()
		return
	}
	if r.body == nil && r.length > 0 {
		r.body = make([]byte, 0, r.length)
	}
	r.body = append(r.body, piece...)
}

func (r *recorder) drop() { r.dropped, r.body = true, nil }

// capture takes the response before other plugins filter it. They filter every hit again, so
// their changes are applied once, and for the client at hand.
func (p *plugin) capture(x *pdk.Exchange) error {
	w, _ := (*x.Slot(p.slot)).(*pending)
	r := &x.Response
	if w == nil || w.keyText == "" || r.Status == 206 || r.Status == 304 {
		return nil
	}
	w.entry = &entry{address: w.address, status: r.Status, header: storedHeader(&r.Header)}
	w.entry.workspace = strings.Clone(x.Workspace)
	w.recorder = &recorder{source: r.Body, trailer: &r.Trailer, length: r.ContentLength, limit: p.maxEntry}
	switch {
	case x.Request.Method == "HEAD":
		w.recorder.drop()
	case r.Body == nil:
		w.recorder.length = int64(len(r.Buffered))
		w.recorder.add(r.Buffered, true)
	default:
		r.Body = w.recorder
	}
	return nil
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	w, _ := (*x.Slot(p.slot)).(*pending)
	if w == nil {
		return nil
	}
	if w.entry == nil || !p.storable(x, w.entry) {
		w.status = statusBypass
		p.settle(x, w, false)
	}
	if w.keyText != "" && (p.ResponseHeaders.Key || debugs(x)) {
		x.Response.Header.Set("X-Cache-Key", w.keyText)
	}
	if p.ResponseHeaders.Status || debugs(x) {
		x.Response.Header.Set("X-Cache-Status", w.status)
	}
	return nil
}

// bodyFilter stores the response before its last bytes go out, so that the client's next
// request is a hit on any node.
func (p *plugin) bodyFilter(x *pdk.Exchange, piece []byte, _ bool) ([]byte, error) {
	w, _ := (*x.Slot(p.slot)).(*pending)
	switch {
	case w == nil || w.recorder == nil:
	case w.recorder.dropped || w.entry.expires.IsZero(): // zero if a fault skipped headerFilter
		p.settle(x, w, false)
	case w.recorder.ended:
		w.entry.body = slices.Clip(w.recorder.body)
		err := p.store.save(w.entry)
		p.report(err)
		p.settle(x, w, err == nil)
	}
	return piece, nil
}

// settle stops recording and releases the requests that wait for this response.
func (p *plugin) settle(x *pdk.Exchange, w *pending, stored bool) {
	if w.recorder != nil {
		w.recorder.drop()
		w.recorder = nil
	}
	if w.flight != nil {
		p.flights.land(w.flight, stored, x.Start)
		w.flight = nil
	}
}

func (p *plugin) log(x *pdk.Exchange) {
	slot := x.Slot(p.slot)
	if w, ok := (*slot).(*pending); ok {
		p.settle(x, w, false)
		*w = pending{}
		*slot = nil
		pendings.Put(w)
	}
}
