package pdk

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// Host is what the node does for the plugins of one exchange. Only the data plane and package pdktest
// implement it, and later versions may add to it. Unless a method says otherwise, call it from a phase.
type Host interface {
	CallHost
	ServiceHost
	RouteHost
	UpstreamHost
	AccessHost
	SubrequestHost

	// LatestView returns the default workspace of the node's configuration, which may be newer than
	// [Exchange.View].
	LatestView() View

	isHost()
}

// HostMarker is embedded by the implementations of [Host]. It supplies none of the exported methods, so
// that the compiler reports a missing one.
//
// For the host.
type HostMarker struct{}

func (HostMarker) isHost() {} //nolint:unused // other packages embed it

// CallHost backs package relay, which plugins use instead. Its methods may be called concurrently while a
// phase runs.
//
// For bundled plugins.
type CallHost interface {
	// CallContext returns the context that the calls share, which ends with the exchange. If it is canceled
	// with relay.ErrLoop or ErrClientGone, the host fails the exchange when the phase returns.
	CallContext() (context.Context, context.CancelCauseFunc)
	// Hops returns the value of relay.HopsHeader, or "" for none.
	Hops() string
	// ServeRoute serves r in this process, as an http.RoundTripper would.
	ServeRoute(r *http.Request) (*http.Response, error)
}

// ServiceHost lets an access phase call the service of its request.
//
// For bundled plugins.
type ServiceHost interface {
	// PostToService posts to the service's path, with its balancer, TLS settings and timeouts but without
	// plugins. It returns the body of a 200 response, of at most limit bytes, which is charged to the memory
	// budget until the phase returns. Any other response is a [*StatusError].
	PostToService(ctx context.Context, header *Header, body []byte, limit int64) ([]byte, error)
	// InBackground runs work with a copy of the exchange, on which it may call PostToService after the request
	// has ended. The context ends when the node stops. The caller must bound how much work it starts.
	InBackground(work func(context.Context, *Exchange))
}

// StatusError is an unexpected response of a service.
//
// For bundled plugins.
type StatusError struct {
	Status int
	// Challenge is the response's WWW-Authenticate header.
	Challenge string
}

func (e *StatusError) Error() string { return fmt.Sprintf("the service responded with %d", e.Status) }

// RouteHost describes the rules of the matched route.
//
// For bundled plugins.
type RouteHost interface {
	// BackendID returns the ID of the weighted backend that serves the request, or "" if the route has none.
	BackendID() string
	// FilterRequestHeaders applies the header filters of the route and its backend to h.
	FilterRequestHeaders(h *Header)
	// HashValue returns the value by which the upstream entity hashes the request, or "" for none. The result
	// is false unless a target of an upstream entity has been tried.
	HashValue() (string, bool)
}

// UpstreamHost lets an access phase change how the request is proxied.
//
// For bundled plugins.
type UpstreamHost interface {
	// AfterAccess lets a plugin set request headers last. prepare sees the headers as the access phase left
	// them. Its result runs after the gateway and the route have set theirs. Of two callers, the earlier one
	// applies last.
	AfterAccess(prepare func() (apply func()))
	// AllowHeaderSize raises the limit on one header of the upstream's response.
	AllowHeaderSize(bytes int)
	// UseForwardProxy sets the host:port of the proxies for plaintext and TLS upstreams, and their
	// Proxy-Authorization. The strings must outlive the exchange.
	UseForwardProxy(plain, secure, authorization string)
}

// AccessHost keeps track of the decisions of the access phase.
type AccessHost interface {
	// RecheckOnChange has check run whenever the digest changes. The digest is compared after each later plugin,
	// since the next may call a server itself, and before the request is proxied.
	RecheckOnChange(digest func(*Exchange) uint64, check func(*Exchange) error)
	// RecordAuthFailure records why a request continues as the anonymous consumer. The reason is reported if
	// the request is refused later.
	RecordAuthFailure(reason, message string)
	// NamedClaims returns the claims that conditions and templates name, sorted. A session must have those in needed
	// to admit this request. A new one keeps those in kept, which are the whole workspace's. Either may have [AllClaims].
	//
	// For bundled plugins.
	NamedClaims() (needed, kept []string)
}

// SubrequestHost relates a request to its parent, if a plugin has sent it to the node's own routes.
type SubrequestHost interface {
	// CallValue returns a value from the context of the parent's call, or nil.
	CallValue(key any) any
	// CallerInherited reports whether the caller is the parent's because the route has identified nobody.
	CallerInherited() bool
	// ClaimCount reports whether a limiter's access phase must count the request under key. It is false if an
	// equal config has counted the parent under that key, in the same counters; see counter.Name.
	ClaimCount(counters, key string) bool
}

// Rerouter is a [Host] that can hand a request to another route, like an internal redirect of nginx.
//
// For bundled plugins.
type Rerouter interface {
	// Reroute ends the access phase. The request is then routed as a subrequest for target, an escaped path and
	// query, in which CallValue(key) is value. It keeps its protocol, and its body is not buffered.
	Reroute(target string, key, value any) error
}

// Host returns the exchange's host, which is never nil. If no request is in progress, as in a copy made by
// [Exchange.Detach], its calls fail, and the methods that would change or guard the request panic.
func (x *Exchange) Host() Host {
	if x.host == nil {
		return noHost{x}
	}
	return x.host
}

// SetHost sets the exchange's host, which Reset keeps.
//
// For the host.
func (x *Exchange) SetHost(h Host) { x.host = h }

var errNoRequest = errors.New("no request is in progress")

// noHost is the Host of an exchange that is not being proxied.
type noHost struct{ x *Exchange }

func (noHost) isHost()                       {}
func (noHost) CallerInherited() bool         { return false }
func (noHost) ClaimCount(_, _ string) bool   { return true }
func (noHost) Hops() string                  { return "" }
func (noHost) BackendID() string             { return "" }
func (noHost) HashValue() (string, bool)     { return "", false }
func (noHost) CallValue(any) any             { return nil }
func (h noHost) LatestView() View            { return h.x.View }
func (noHost) FilterRequestHeaders(*Header)  {}
func (noHost) RecordAuthFailure(_, _ string) {}

func (noHost) NamedClaims() (needed, kept []string) { return nil, nil }

func (noHost) CallContext() (context.Context, context.CancelCauseFunc) {
	return context.Background(), func(error) {}
}

func (noHost) ServeRoute(*http.Request) (*http.Response, error) { return nil, errNoRequest }

func (noHost) PostToService(context.Context, *Header, []byte, int64) ([]byte, error) {
	return nil, errNoRequest
}

func (noHost) InBackground(func(context.Context, *Exchange))                 { panic(errNoRequest) }
func (noHost) AfterAccess(func() func())                                     { panic(errNoRequest) }
func (noHost) AllowHeaderSize(int)                                           { panic(errNoRequest) }
func (noHost) UseForwardProxy(_, _, _ string)                                { panic(errNoRequest) }
func (noHost) RecheckOnChange(func(*Exchange) uint64, func(*Exchange) error) { panic(errNoRequest) }
