package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"golang.org/x/net/http/httpguts"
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

var errConnectResponse = errors.New("the forward proxy sent an invalid response to CONNECT")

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
	if status/100 != 2 {
		return fmt.Errorf("the forward proxy responded to CONNECT with %d", status)
	}
	return nil
}

// keepsAlive reports whether the peer keeps the connection open after the response. A forward proxy must say
// so, because tinyproxy closes every connection unannounced, which would fail the next POST.
func (t *roundTrip) keepsAlive() bool {
	return t.resp.KeepAlive && (t.resp.SaysKeepAlive || !t.e.key.Proxy.readsRequests())
}
