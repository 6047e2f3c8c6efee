package transport

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Call holds the options of one round trip, and the results that are not part of the response. It may
// live on the caller's stack.
type Call struct {
	Timeouts Timeouts
	// BufferRequest reads the whole request body before the upstream is called, so that a retry can
	// send it again (Kong's request_buffering).
	BufferRequest bool
	// MaxBody is the request body limit in bytes; 0 means no limit.
	MaxBody int64
	// MaxLine replaces Options.MaxLine for the final response, if it is larger.
	MaxLine int
	// Upgrade sends the request with "Connection: keep-alive, Upgrade" and the exchange's Upgrade
	// header, so that the upstream may respond with 101. HTTP/1.1 endpoints only.
	Upgrade bool
	// Informational receives 1xx responses other than 100 and 101; nil drops them. proxy.Responder
	// implements it.
	Informational InformationalWriter

	// Client detects a client disconnect, which aborts the round trip and the response body. It may be
	// nil.
	Client Client

	// Context cancels the round trip, including the response body, but not an upgraded connection. It
	// may be nil.
	Context context.Context //nolint:containedctx // lives as long as the call

	// DialTime is set to the time taken to get a connection, or 0 if an idle one was reused.
	DialTime time.Duration

	// ErrorPage is set to the message of a well-known 400 or 403 page that reports a connection problem, such as a
	// missing client certificate. It is "" for any other response.
	ErrorPage string

	// Upgraded is set to the upstream connection after a 101 response. The caller then owns it, and
	// must pass it to Tunnel or close it.
	Upgraded *Upgraded
}

// ClientGone reports whether the client has disconnected. It also removes the current disconnect
// watcher.
func (c *Call) ClientGone() bool { return c.Client != nil && !c.Client.Watch(nil) }

// dialContext returns the context for waiting on a connection. It is canceled with c.Context or when
// the client disconnects. The caller must call stop.
func (c *Call) dialContext() (ctx context.Context, stop context.CancelFunc) {
	ctx = c.Context
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, stop = context.WithCancel(ctx)
	if c.Client != nil {
		c.Client.Watch(WatcherFunc(stop))
	}
	return ctx, stop
}

// Client detects the disconnect of the downstream client. h2.Stream implements it.
type Client = pdk.Client

// WatcherFunc adapts a function, such as a context.CancelFunc, to h2.Watcher.
type WatcherFunc func()

// Gone implements h2.Watcher.
func (f WatcherFunc) Gone() { f() }

// InformationalWriter forwards 1xx responses to the client.
type InformationalWriter interface {
	Informational(status int, header *pdk.Header) error
}
