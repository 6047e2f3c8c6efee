package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// acceptRetryDelay is the pause after a temporary accept error, such as a lack of file descriptors.
const acceptRetryDelay = 50 * time.Millisecond

// accept runs the TLS handshake of each connection until the listener fails. It passes connections with
// a client certificate to the nodes listener, and the others to the anonymous listener. Two gRPC
// servers are needed because message size limits are per server.
func (s *Server) accept(ctx context.Context, l net.Listener, nodes, anonymous *handoffListener) error {
	var handshakes sync.WaitGroup
	defer handshakes.Wait()

	for {
		raw, err := l.Accept()
		if e, ok := errors.AsType[syscall.Errno](err); ok && e.Temporary() {
			time.Sleep(acceptRetryDelay)
			continue
		}
		if err != nil {
			return err
		}

		s.limiter.admit(raw)
		handshakes.Go(func() {
			_ = raw.SetDeadline(time.Now().Add(handshakeTimeout)) // grpc-go resets it
			secure, err := s.handshake(ctx, raw)
			var authenticated *tls.Conn
			if err == nil && len(secure.ConnectionState().PeerCertificates) > 0 {
				authenticated = secure
			}
			s.limiter.handshakeDone(raw, authenticated)

			switch {
			case err != nil:
				_ = raw.Close()
			case authenticated != nil:
				nodes.put(newMeteredConn(secure, nodeAllowance, func() { s.limiter.untrack(raw) }))
			default:
				release := s.limiter.trackAnonymous(raw)
				anonymous.put(newMeteredConn(secure, anonymousAllowance, release))
			}
		})
	}
}

// handoffListener is a listener whose Accept returns the connections passed to put. Closing it closes
// the underlying listener.
type handoffListener struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandoffListener(l net.Listener) *handoffListener {
	return &handoffListener{Listener: l, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (h *handoffListener) put(conn net.Conn) {
	select {
	case h.conns <- conn:
	case <-h.closed:
		_ = conn.Close()
	}
}

// Accept implements net.Listener.
func (h *handoffListener) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handoffListener) Close() error {
	h.once.Do(func() { close(h.closed) })
	return h.Listener.Close()
}
