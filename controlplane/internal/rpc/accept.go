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

// acceptRetry is the pause after a temporary accept error, such as a lack of file descriptors.
const acceptRetry = 50 * time.Millisecond

// accept runs the TLS handshake of each connection and passes it to nodes or to anonymous, until
// the listener fails. Two gRPC servers are needed because message size limits are per server.
func (s *Server) accept(ctx context.Context, l net.Listener, nodes, anonymous *handoff) error {
	var handshakes sync.WaitGroup
	defer handshakes.Wait()
	for {
		raw, err := l.Accept()
		if e, ok := errors.AsType[syscall.Errno](err); ok && e.Temporary() {
			time.Sleep(acceptRetry)
			continue
		}
		if err != nil {
			return err
		}
		s.limiter.admit(raw)
		handshakes.Go(func() {
			_ = raw.SetDeadline(time.Now().Add(handshakeTimeout)) // grpc-go resets it
			secure := tls.Server(raw, s.tls)
			err := secure.HandshakeContext(ctx)
			authenticated := err == nil && len(secure.ConnectionState().PeerCertificates) > 0
			s.limiter.handshakeDone(raw, authenticated)
			switch {
			case err != nil:
				_ = raw.Close()
			case authenticated:
				nodes.put(newMeteredConn(secure, nodeAllowance, func() { s.limiter.forget(raw) }))
			default:
				anonymous.put(newMeteredConn(secure, anonymousAllowance, s.limiter.trackAnonymous(raw)))
			}
		})
	}
}

// handoff is a listener that yields the connections put into it. Closing it closes the real one.
type handoff struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandoff(l net.Listener) *handoff {
	return &handoff{Listener: l, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (h *handoff) put(conn net.Conn) {
	select {
	case h.conns <- conn:
	case <-h.closed:
		_ = conn.Close()
	}
}

// Accept implements net.Listener.
func (h *handoff) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handoff) Close() error {
	h.once.Do(func() { close(h.closed) })
	return h.Listener.Close()
}
