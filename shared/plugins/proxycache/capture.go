package proxycache

import (
	"errors"
	"hash/maphash"
	"io"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// bodyRecorder copies an upstream's body while it is read.
type bodyRecorder struct {
	x      *pdk.Exchange
	source pdk.Body
	// body's capacity is charged to the memory budget.
	body   []byte
	client stopwatch
	// digest, unless nil, gets the whole body, even one that is not stored.
	digest *maphash.Hash
	// length is the Content-Length, or -1. limit is the largest body that may be stored.
	length, limit int64
	// ended is set once the whole body has been read.
	// dropped is set once it is known that the body will not be stored.
	ended, dropped bool
}

// Read implements pdk.Body.
func (r *bodyRecorder) Read(p []byte) (int, error) {
	r.client.stop()
	defer r.client.start()
	n, err := r.source.Read(p)
	source, ok := r.source.(interface{ Done() bool })
	done := err == nil && ok && source.Done()
	r.add(p[:n], done || errors.Is(err, io.EOF))
	return n, err
}

// Done lets the server finish the response without another Read.
func (r *bodyRecorder) Done() bool { return r.ended }

// Ready reports whether Read would return without blocking.
func (r *bodyRecorder) Ready() bool {
	source, ok := r.source.(interface{ Ready() bool })
	return ok && source.Ready()
}

func (r *bodyRecorder) add(chunk []byte, last bool) {
	r.ended = last
	if r.digest != nil {
		_, _ = r.digest.Write(chunk) // never fails
	}

	size := int64(len(r.body) + len(chunk))
	tooLarge := max(size, r.length) > r.limit
	hasTrailers := last && r.x.Response.Trailer.Len() > 0
	wrongLength := last && r.length >= 0 && size != r.length
	if r.dropped || tooLarge || hasTrailers || wrongLength {
		r.drop()
		return
	}

	if size > int64(cap(r.body)) {
		capacity := max(size, r.length)
		if r.length < 0 && !last {
			capacity = min(max(size, int64(cap(r.body))*5/4), r.limit)
		}
		if !r.x.TryReserve(capacity) {
			r.drop()
			return
		}
		old := r.body
		r.body = append(make([]byte, 0, capacity), old...)
		r.x.Release(int64(cap(old)))
	}

	r.body = append(r.body, chunk...)
}

func (r *bodyRecorder) drop() {
	r.x.Release(int64(cap(r.body)))
	r.client.stop()
	r.dropped = true
	r.body = nil
	r.client = stopwatch{}
}

// captureResponse records the response before other plugins filter it. Those plugins also run on every hit, so
// their changes are applied exactly once, for the current client.
func (p *plugin) captureResponse(x *pdk.Exchange) error {
	w, _ := (*x.Slot(p.slot)).(*requestState)
	r := &x.Response
	if w == nil || w.keyText == "" {
		return nil
	}
	if r.Status == 206 || r.Status == 304 {
		x.Note("bypass: 206 and 304 responses are never stored")
		return nil
	}

	header := w.own.unstored().others(x)
	w.entry = p.newEntry(x, w, header)
	w.newCookie = w.setsNewCookie(x, header)
	w.recorder = &bodyRecorder{x: x, source: r.Body, length: r.ContentLength, limit: p.maxEntry}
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
	w, _ := (*x.Slot(p.slot)).(*requestState)
	if w == nil {
		return nil
	}

	if w.invalidates {
		p.invalidateAfterWrite(x, w.url)
	}

	storable := w.entry != nil && p.checkStorable(x, w)
	if w.entry != nil {
		p.announceAudience(x, w, storable)
	}

	switch {
	case !storable:
		if w.superseded {
			p.removeStale(w)
		}
		w.status = statusBypass
		p.finishCapture(x, w, false)
	case w.freshened:
		p.save(x, w)
	case p.CacheControl && w.entry.status == 204: // body filters do not run for a 204
		p.save(x, w)
	}

	if w.freshened {
		applyConditions(x)
	}
	if own := w.flight; own != nil && !w.recorder.ended {
		w.recorder.client = stopwatch{timer: time.AfterFunc(slowClientTimeout, func() { p.flights.abandon(own) }), started: time.Now()}
	}

	if w.keyText != "" && (p.ResponseHeaders.Key || wantsDebug(x)) {
		x.Response.Header.Set("X-Cache-Key", w.keyText)
	}
	if p.ResponseHeaders.Status || wantsDebug(x) {
		x.Response.Header.Set("X-Cache-Status", w.status)
	}
	return nil
}

// bodyFilter stores the response before its last bytes are sent, so that the client's next request is a
// hit on any node.
func (p *plugin) bodyFilter(x *pdk.Exchange, chunk []byte, _ bool) ([]byte, error) {
	if w, _ := (*x.Slot(p.slot)).(*requestState); w != nil && w.recorder != nil {
		p.storeIfComplete(x, w)
	}
	return chunk, nil
}

func (p *plugin) storeIfComplete(x *pdk.Exchange, w *requestState) {
	switch {
	case w.recorder.dropped || w.entry.expires.IsZero(): // expires is zero if headerFilter was skipped because of an error
		x.Note("not stored: the body is too large, is incomplete or has trailers")
		if w.superseded {
			p.removeStale(w)
		}
		p.finishCapture(x, w, false)
	case w.recorder.ended:
		w.entry.body = slices.Clip(w.recorder.body)
		p.save(x, w)
	}
}

// save stores the response, unless it has been invalidated or purged since it was requested.
func (p *plugin) save(x *pdk.Exchange, w *requestState) {
	e := w.entry
	moved := w.staleID != key{} && w.staleID != e.id // the response has become public, or has ceased to be
	if moved && (e.public || w.superseded) {
		p.removeStale(w)
	}

	var err error
	if !p.wasInvalidated(w) {
		err = p.store.save(x, e)
		if err == nil && p.wasInvalidated(w) {
			err = p.store.remove(e.cacheAddress)
		}
	}
	p.logError(err)

	servesWaiters := e.public || (w.flight != nil && w.flight.key == e.id)
	p.finishCapture(x, w, err == nil && servesWaiters)
}

func (p *plugin) removeStale(w *requestState) {
	err := p.store.remove(w.lookup.at(w.staleID))
	p.logError(err)
}

func (p *plugin) wasInvalidated(w *requestState) bool {
	return p.writes.sum(&w.lookup.shared, w.url) != w.writes
}

// finishCapture stops recording and releases the requests that wait for this response.
func (p *plugin) finishCapture(x *pdk.Exchange, w *requestState, stored bool) {
	if w.recorder != nil {
		w.recorder.drop()
		w.recorder = nil
		w.entry = nil
	}
	if w.flight != nil {
		p.flights.finish(w.flight, stored)
		w.flight = nil
	}
}

func (p *plugin) log(x *pdk.Exchange) {
	slot := x.Slot(p.slot)
	if w, ok := (*slot).(*requestState); ok {
		p.finishCapture(x, w, false)
		p.countCopy(x, w)
		*w = requestState{}
		*slot = nil
		statePool.Put(w)
	}
}
