package transport

import (
	"errors"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func (h *http2Client) roundTrip(x *pdk.Exchange, c *Call) *Error {
	fields, fault := h.requestFields(x)
	if fault != nil {
		return fault
	}

	for try := 0; ; try++ {
		cn, reused, fault := h.getConn(c)
		if fault != nil {
			return fault.withoutConnection(c)
		}

		began := clock.Now()
		s, ok, fault := h.send(cn.Conn, fields, x, c)
		if !ok && try < retryLimit(cn) {
			continue // other requests took the available streams
		}
		if !ok {
			return &Error{Kind: ErrConnect, Err: errors.New("upstream does not accept streams")}
		}

		if fault == nil {
			x.OnRelease(s)
			if h.e.unregistered.Load() {
				h.close() // the endpoint was unregistered, so no sweep would close its connections
			}
			return nil
		}

		fault.markUnacknowledged(cn.socket.acks)
		h.replaceIfSilent(cn, began)
		s.Release()

		stale := reused && errors.Is(fault.Err, errConnClosed) && isRetryableMethod(x.Upstream.Method)
		if c.Context != nil && c.Context.Err() != nil {
			return fault
		}
		retryable := stale || errors.Is(fault.Err, h2.ErrUnsent)
		if !retryable || fault.BodyConsumed || try >= retryLimit(cn) {
			return fault
		}
	}
}

const (
	// maxStreamRetries limits the retries of a request that the upstream did not process.
	maxStreamRetries = 5
	// maxRotationRetries applies instead to a healthy upstream that limits the requests per connection. It is
	// higher because each new connection then takes only some of the waiting requests.
	maxRotationRetries = 100
)

// retryLimit returns how often a request that cn did not process may be retried.
func retryLimit(cn *http2Conn) int {
	if cn.Rotated() {
		return maxRotationRetries
	}
	return maxStreamRetries
}

// requestFields validates the request headers and returns a function that emits them.
func (h *http2Client) requestFields(x *pdk.Exchange) (h2.Fields, *Error) {
	u := &x.Upstream
	refuse := func(err error) (h2.Fields, *Error) { return nil, &Error{Kind: ErrRequest, Err: err} }

	path := u.Path
	if path == "" {
		path = "/"
	}
	switch {
	case !message.ValidMethod(u.Method):
		return refuse(errInvalidMethod)
	case path[0] != '/' || !message.ValidTarget(path) || hasInvalidQuery(u):
		return refuse(errInvalidTarget)
	}
	if u.HasQuery {
		path = x.Text.Concat(path, "?", u.RawQuery)
	}

	host := u.HostHeader
	if host == "" {
		host = h.e.key.ServerName
	}
	if host == "" {
		host = h.e.key.Address
	}
	if !message.ValidValue(host) {
		return refuse(errInvalidHeader)
	}

	scheme := "http"
	if h.e.key.TLS {
		scheme = "https"
	}

	list := x.Request.Header.Fields()
	for i := range list {
		if f := &list[i]; isForwardedOverHTTP2(f) && (!message.ValidName(f.Name) || !message.ValidValue(f.Value)) {
			return refuse(errInvalidHeader)
		}
	}

	return func(add func(name, value string, secret bool)) {
		add(":method", u.Method, false)
		add(":scheme", scheme, false)
		add(":authority", host, false)
		add(":path", path, false)
		for i := range list {
			if f := &list[i]; isForwardedOverHTTP2(f) {
				add(h2.LowerHeaderName(f.Name), f.Value, false)
			}
		}
		if length := bodyLength(x); length >= 0 {
			add("content-length", x.Text.Int(length), true)
		}
	}, nil
}

// isForwardedOverHTTP2 reports whether a client header is sent to an HTTP/2 upstream.
func isForwardedOverHTTP2(f *pdk.Field) bool {
	class := classifyHeader(f.Name)
	forwarded := class == headerForwarded || class == headerGateway
	if !forwarded || message.HopByHop(f.Name) {
		return false
	}
	return len(f.Name) != 2 || !pdk.EqualFold(f.Name, "TE") || pdk.EqualFold(f.Value, "trailers")
}

// bodyLength returns the content-length to send, or -1 for none.
func bodyLength(x *pdk.Exchange) int64 {
	inline, from, length := requestBody(x)
	if inline == nil && from == nil {
		return -1
	}
	return length
}
