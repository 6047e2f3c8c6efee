package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ForwardProxy is the HTTP proxy through which an endpoint is reached. The zero value means none.
type ForwardProxy struct {
	// Address is host:port.
	Address string
	// Authorization is the value of Proxy-Authorization, or "".
	Authorization string
	// Tunnel selects CONNECT. Otherwise requests have an absolute URI, which suits only plaintext HTTP/1.1.
	Tunnel bool
}

// maxConnectResponse limits the headers of the response to CONNECT, in bytes.
const maxConnectResponse = 16 << 10

var (
	errConnectResponse = errors.New("the forward proxy sent an invalid response to CONNECT")
	errProxyLogin      = errors.New("the forward proxy requires another auth_username or auth_password")
)

func (p *ForwardProxy) readsRequests() bool { return p.Address != "" && !p.Tunnel }

func (p *ForwardProxy) appendAuthorization(b []byte) []byte {
	if p.Authorization == "" {
		return b
	}
	b = append(b, "Proxy-Authorization: "...)
	b = append(b, p.Authorization...)
	return append(b, '\r', '\n')
}

// dialSocket connects to the endpoint, or to its forward proxy.
func (e *Endpoint) dialSocket(ctx context.Context) (net.Conn, error) {
	proxy := &e.key.Proxy
	if proxy.Address != "" && !httpguts.ValidHostHeader(e.key.Address) {
		return nil, errors.New("the upstream's host is invalid") // a plugin may have built it from the request
	}

	nc, err := e.transport.options.Dial(ctx, e.key.Network, cmp.Or(proxy.Address, e.key.Address))
	if err != nil || !proxy.Tunnel {
		return nc, err
	}

	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	err = proxy.openTunnel(nc, e.key.Address)
	inTime := stop()
	if !inTime {
		return nil, ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return nc, nil
}

func (p *ForwardProxy) openTunnel(nc net.Conn, address string) error {
	request := p.appendAuthorization(fmt.Appendf(nil, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n", address))
	if _, err := nc.Write(append(request, '\r', '\n')); err != nil {
		return err
	}

	// Read single bytes, because an HTTP/2 server's first frame may follow at once.
	var response []byte
	for !bytes.HasSuffix(response, []byte("\n\r\n")) && !bytes.HasSuffix(response, []byte("\n\n")) {
		if len(response) == maxConnectResponse {
			return errConnectResponse
		}
		response = append(response, 0)
		if _, err := io.ReadFull(nc, response[len(response)-1:]); err != nil {
			return err
		}
	}

	var minor, status int
	if _, err := fmt.Sscanf(string(response), "HTTP/1.%d %d", &minor, &status); err != nil {
		return errConnectResponse
	}
	if status == http.StatusProxyAuthRequired || status == http.StatusUnauthorized {
		return errProxyLogin
	}
	if status/100 != 2 {
		return fmt.Errorf("the forward proxy responded to CONNECT with %d", status)
	}
	return nil
}

// proxyErrorKinds maps the errors of Squid and tinyproxy to the step that would have failed without a proxy.
var proxyErrorKinds = map[string]ErrorKind{
	"ERR_CONNECT_FAIL":     ErrConnect,
	"ERR_DNS_FAIL":         ErrConnect,
	"ERR_WRITE_ERROR":      ErrWrite,
	"ERR_READ_ERROR":       ErrRead,
	"ERR_ZERO_SIZE_OBJECT": ErrRead,
	"ERR_READ_TIMEOUT":     ErrReadTimeout,
	"ERR_INVALID_RESP":     ErrBadResponse,
	"Unable to connect":    ErrConnect,
}

// proxyError returns the failure if the forward proxy wrote the error response itself, and otherwise nil.
// The client must not get such a page, which may quote the upstream request with its credentials.
//
//go:noinline
func (t *roundTrip) proxyError(h *pdk.Header) *Error {
	if t.resp.Status == http.StatusProxyAuthRequired {
		return &Error{Kind: ErrProxy, Sent: true, BodyConsumed: t.bodyConsumed, Err: errProxyLogin}
	}

	name, _, _ := strings.Cut(h.Get("X-Squid-Error"), " ")
	if strings.HasPrefix(h.Get("Server"), "tinyproxy") && !h.Has("Via") {
		name = t.resp.Reason
	}
	if name == "" {
		return nil
	}

	kind := cmp.Or(proxyErrorKinds[name], ErrProxy)
	if t.resp.Status == http.StatusRequestEntityTooLarge {
		kind = ErrBodyTooLarge
	}

	// With a second hop, the error may come from a parent proxy, but also from a proxy behind the target. The
	// target may then have acted on the request.
	for _, hops := range []string{"Via", "X-Cache", "Cache-Status"} {
		if h.Count(hops) > 1 || strings.Contains(h.Get(hops), ",") {
			kind = ErrProxy
		}
	}

	hopsUnknown := h.Has("X-Squid-Error") && !h.Has("Via")
	err := fmt.Errorf("the forward proxy responded with %d %.40q", t.resp.Status, name)
	return &Error{Kind: kind, Sent: kind != ErrConnect || hopsUnknown, BodyConsumed: t.bodyConsumed, Err: err}
}

// keepsAlive reports whether the peer keeps the connection open after the response. A forward proxy must say
// so, because tinyproxy closes every connection unannounced, which would fail the next POST.
func (t *roundTrip) keepsAlive() bool {
	return t.resp.KeepAlive && (t.resp.SaysKeepAlive || !t.e.key.Proxy.readsRequests())
}
