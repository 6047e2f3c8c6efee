package sink

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/retry"
	"github.com/sluice-gateway/sluice/shared/tlsclient"
)

// StreamOptions configures a Stream.
type StreamOptions struct {
	// Address is host:port.
	Address string
	// Timeout limits the time to connect, including the TLS handshake, and the time of each write; 0
	// means 10s.
	Timeout time.Duration
	// Idle is the idle connection timeout; 0 means 60s.
	Idle time.Duration
	// TLS enables TLS on the connection.
	// ServerName is the SNI; "" means the host in Address.
	TLS        bool
	ServerName string
	// Verify enables verification of the server's certificate.
	// TrustedRoots holds the CAs to verify it against; nil means the system CAs.
	Verify       bool
	TrustedRoots *x509.CertPool
}

// Stream writes to one address over a persistent connection. It is not safe for concurrent use.
type Stream struct {
	o          StreamOptions
	health     *retry.Health
	queue      *queue.Queue // counts lost entries; may be nil
	conn       net.Conn
	socket     *trackedSocket // under conn
	peerClosed chan struct{}  // closed when the peer closes conn
	lastUsed   time.Time
	done       sync.WaitGroup
}

// NewStream returns a TCP or TLS sink that connects on first use.
func NewStream(o StreamOptions) *Stream {
	if o.Timeout <= 0 {
		o.Timeout = 10 * time.Second
	}
	if o.Idle <= 0 {
		o.Idle = time.Minute
	}
	return &Stream{o: o, health: retry.NewHealth("log", o.Address)}
}

// NewStreamFeed returns a feed that writes its entries to a Stream, in place of q.Send. When a connection
// fails, the entries that the peer has not acknowledged count as lost.
func NewStreamFeed(q queue.Options, o StreamOptions) *Feed {
	s := NewStream(o)
	var mu sync.Mutex // the queue may have several senders
	q.Send = func(ctx context.Context, batch []*queue.Entry) error {
		mu.Lock()
		defer mu.Unlock()
		write := func(ctx context.Context, p []byte) error { return s.write(ctx, p, len(batch)) }
		return Concatenated(write)(ctx, batch)
	}
	feed := NewFeed(q, s)
	s.queue = feed.Queue
	return feed
}

// Write writes all of p. A connection that turns out to be broken is replaced once.
func (s *Stream) Write(ctx context.Context, p []byte) error { return s.write(ctx, p, 1) }

func (s *Stream) write(ctx context.Context, p []byte, entries int) (err error) {
	defer func() { s.health.Report(err) }()
	for {
		fresh, err := s.ensureConn(ctx)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { _ = s.conn.SetWriteDeadline(time.Unix(1, 0)) })
		_ = s.conn.SetWriteDeadline(time.Now().Add(s.o.Timeout))
		n, err := s.conn.Write(p)
		stop()
		s.lastUsed = time.Now()
		if err == nil {
			s.socket.endBatch(entries)
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			s.reportLoss(s.socket, err)
		}
		s.closeConn()
		if p = p[n:]; fresh || ctx.Err() != nil || n > 0 {
			return fmt.Errorf("write to %s: %w", s.o.Address, err)
		}
	}
}

// ensureConn dials unless the current connection is still usable. fresh reports whether it dialed.
func (s *Stream) ensureConn(ctx context.Context) (fresh bool, err error) {
	if s.conn != nil {
		select {
		case <-s.peerClosed:
			s.reportLoss(s.socket, io.EOF)
			s.closeConn()
		default:
			if time.Since(s.lastUsed) < s.o.Idle {
				return false, nil
			}
			s.closeConn()
		}
	}
	ctx, stop := context.WithTimeout(ctx, s.o.Timeout)
	defer stop()
	conn, err := dial.TCP(ctx, s.o.Address)
	if err != nil {
		return false, fmt.Errorf("connect to %s: %w", s.o.Address, err)
	}
	socket := &trackedSocket{Conn: conn}
	conn = socket
	if s.o.TLS {
		name := s.o.ServerName
		if name == "" {
			name, _, _ = net.SplitHostPort(s.o.Address)
		}
		secure := tls.Client(conn, tlsclient.For(name, s.o.TrustedRoots, s.o.Verify))
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return false, fmt.Errorf("handshake with %s: %w", s.o.Address, err)
		}
		conn = secure
	}
	peerClosed := make(chan struct{})
	s.conn, s.peerClosed = conn, peerClosed
	s.socket = socket
	s.done.Go(func() {
		if _, err := io.Copy(io.Discard, conn); err != nil {
			s.reportLoss(socket, err)
		}
		close(peerClosed)
	})
	return true, nil
}

// reportLoss reports the entries that a failed connection has not delivered, if there are any.
func (s *Stream) reportLoss(socket *trackedSocket, cause error) {
	entries := socket.takeUnacknowledged()
	if entries == 0 {
		return
	}
	err := fmt.Errorf("%s did not acknowledge them: %w", s.o.Address, cause)
	s.health.Report(err)
	if s.queue != nil {
		s.queue.CountLost(entries, err)
	}
}

// closeConn closes the connection. The kernel still delivers the rest to a live peer.
func (s *Stream) closeConn() {
	if s.conn == nil {
		return
	}
	if dial.IsSilent(s.socket) {
		s.reportLoss(s.socket, os.ErrDeadlineExceeded)
	}
	_ = s.conn.Close()
	s.done.Wait()
	s.conn = nil
}

// Close closes the connection. It must not be called concurrently with Write.
func (s *Stream) Close() error {
	s.closeConn()
	return s.health.Close()
}
