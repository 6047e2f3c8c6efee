package pdk

import "slices"

// Releaser is a resource that an exchange holds until it is reset, such as a pooled buffer that backs
// its strings.
type Releaser interface {
	Release()
}

// OnRelease registers r to be released when the exchange is reset. Releasers run in reverse order of
// registration. It is mainly for the host, but a plugin may use it to return buffers to a pool.
func (x *Exchange) OnRelease(r Releaser) { x.releasers = append(x.releasers, r) }

// Reset releases the exchange's resources and prepares it for the next request, keeping its allocated
// memory. Only the host calls it, except on a copy made by [Exchange.Detach].
func (x *Exchange) Reset() {
	for _, v := range slices.Backward(x.releasers) {
		v.Release()
	}
	x.Release(x.memory.account.Held())

	clear(x.releasers)
	clear(x.slots)
	clear(x.Captures.Names)
	clear(x.Captures.Values)
	clear(x.logEdits)
	clear(x.hiddenArgs)
	x.Request.Header.Reset()
	x.Request.Trailer.Reset()
	x.Request.logHeader.Reset()
	x.Response.Header.Reset()
	x.Response.Trailer.Reset()
	x.configuredHeader.Reset()
	x.hiddenHeader.Reset()
	x.Text.reset()
	x.Trace.reset()

	// Save the reusable fields in locals and zero x in place. Assigning a composite literal that refers
	// to x would build the whole Exchange, which is large, on the stack first.
	header := x.Request.Header
	trailer := x.Request.Trailer
	logged := x.Request.logHeader
	respHeader := x.Response.Header
	respTrailer := x.Response.Trailer
	text := x.Text
	trace := x.Trace
	secrets := x.Secrets.emptied()
	captures := x.Captures
	kept := x.Kept
	tries := x.Tries
	slots := x.slots
	releasers := x.releasers
	logEdits := x.logEdits
	configured := x.configuredHeader
	hidden := x.hiddenHeader
	hiddenArgs := x.hiddenArgs
	host := x.host

	*x = Exchange{}
	x.host = host
	x.configuredHeader = configured
	x.hiddenHeader = hidden
	x.hiddenArgs = hiddenArgs[:0]
	x.Request.Header = header
	x.Request.Trailer = trailer
	x.Request.logHeader = logged
	x.Response.Header = respHeader
	x.Response.Trailer = respTrailer
	x.Text = text
	x.Trace = trace
	x.Secrets = secrets
	x.Kept = kept
	x.Captures.Names = captures.Names[:0]
	x.Captures.Values = captures.Values[:0]
	x.Tries = tries[:0]
	x.slots = slots[:0]
	x.releasers = releasers[:0]
	x.logEdits = logEdits[:0]
}

// SaveLogHeader snapshots the request headers for [Request.LogHeader], before the gateway adds its
// forwarding headers. Only the host calls it, and only if the request will be logged.
func (q *Request) SaveLogHeader() {
	q.logHeader.CopyFrom(&q.Header)
	q.hasLogHeader = true
}

// LogHeader returns the request headers to log: those at the end of the access phase, without the
// forwarding headers that the gateway adds.
func (q *Request) LogHeader() *Header {
	if q.hasLogHeader {
		return &q.logHeader
	}
	return &q.Header // no snapshot was taken, because the request was not sent upstream
}

// ResetAfterPanic releases as many resources as possible after a handler has panicked. The exchange
// must not be reused.
//
// For the host.
func (x *Exchange) ResetAfterPanic() {
	defer func() { _ = recover() }() // the original panic was already reported
	x.Reset()
}

// OnConsumer sets the callback that [Exchange.Authenticate] invokes.
//
// For the host.
func (x *Exchange) OnConsumer(fn func(x *Exchange)) { x.onConsumer = fn }

// ClearExit clears the flag that [Exchange.Exited] reports.
//
// For the host.
func (x *Exchange) ClearExit() {
	x.exited = false
	x.Ending = Ending{}
}

// ReleaseLast releases and unregisters the Releaser that was last passed to [Exchange.OnRelease].
//
// For the host.
func (x *Exchange) ReleaseLast() {
	n := len(x.releasers) - 1
	if n < 0 {
		return
	}
	x.releasers[n].Release()
	x.releasers[n] = nil
	x.releasers = x.releasers[:n]
}
