package amazon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

var errProxyTimeout = errors.New("timed out")

// NewClient returns a client for an AWS API. All its calls go through proxy. If that is nil, HTTPS calls go
// through the proxy of the environment, or directly if that cannot connect them. It ignores o.Proxy.
func NewClient(o relay.Options, proxy *url.URL) *relay.Client {
	o.Proxy = http.ProxyURL(proxy)
	client := relay.New(o)
	if proxy != nil {
		return client
	}
	o.Proxy = dial.ProxyFromEnvironment
	both := *client.HTTP
	proxied := relay.New(o).HTTP
	t := &proxyFirst{direct: both.Transport, proxied: proxied.Transport, timeout: providerTimeout}
	if o.Timeout > 0 {
		t.timeout = min(t.timeout, o.Timeout)
	}
	both.Transport = t
	return &relay.Client{HTTP: &both}
}

// proxyFirst is a transport that prefers the proxy of the environment. That is often set for other hosts, and
// refuses or cannot reach a VPC endpoint. Plain HTTP never uses it, because the proxy's error would look like
// the response of the server.
type proxyFirst struct {
	direct, proxied http.RoundTripper
	// timeout limits the time to connect through the proxy.
	timeout time.Duration
	// directHosts has the hosts that only a direct call has reached. They are called directly until that fails.
	directHosts sync.Map
}

// RoundTrip implements http.RoundTripper. It sends a request at most once.
func (t *proxyFirst) RoundTrip(r *http.Request) (*http.Response, error) {
	if proxy, _ := dial.ProxyFromEnvironment(r); proxy == nil || r.URL.Scheme != "https" {
		return t.direct.RoundTrip(r)
	}
	host := r.URL.Host
	if _, isDirect := t.directHosts.Load(host); isDirect {
		response, err := t.direct.RoundTrip(r)
		if err != nil && r.Context().Err() == nil {
			t.directHosts.Delete(host)
		}
		return response, err
	}
	response, connected, proxyErr := t.tryProxy(r)
	if connected || r.Context().Err() != nil {
		return response, proxyErr
	}
	response, err := t.direct.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("through HTTPS_PROXY: %w; directly: %w", proxyErr, err)
	}
	t.directHosts.Store(host, true)
	return response, nil
}

// tryProxy sends r through the proxy. Unless it has connected, r is unsent and its body unread.
func (t *proxyFirst) tryProxy(r *http.Request) (response *http.Response, connected bool, err error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(t.timeout, func() { cancel(errProxyTimeout) })
	defer timer.Stop()
	var gotConn atomic.Bool
	attempt := r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		timer.Stop()
		gotConn.Store(true)
	}}))
	if r.Body != nil && r.Body != http.NoBody {
		attempt.Body = io.NopCloser(r.Body) // it is in memory, and the direct call may need it
	}
	response, err = t.proxied.RoundTrip(attempt)
	return response, gotConn.Load(), err
}

// CloseIdleConnections is called by the method of http.Client.
func (t *proxyFirst) CloseIdleConnections() {
	dial.NewClient(t.direct, 0).CloseIdleConnections()
	dial.NewClient(t.proxied, 0).CloseIdleConnections()
}
