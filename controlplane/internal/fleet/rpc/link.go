package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

// These constants configure the token bucket, in bytes, that limits reads from a connection. The
// messages of an admitted node are refunded, because they have their own rate limit. The bucket
// therefore mainly limits HTTP/2 control frames and abandoned calls.
const (
	// Each allowance is a bucket size, large enough for the messages that a peer may have in flight.
	// The bucket refills at refillPerSecond.
	anonymousAllowance = 512 << 10
	nodeAllowance      = nodeWindow + maxReceive + 256<<10
	refillPerSecond    = 16 << 10
	// framingBytes is refunded with each message, for its frame headers and window updates.
	framingBytes = 64
	// callCost is charged for each call, which bounds rapid stream resets.
	callCost = 1 << 10
)

// linkCredentials gives grpc-go the result of the TLS handshake that Server.accept has already run.
type linkCredentials struct {
	credentials.TransportCredentials
}

// linkInfo is the AuthInfo that gives a handler access to its connection.
type linkInfo struct {
	credentials.TLSInfo
	conn *meteredConn
}

// ServerHandshake implements credentials.TransportCredentials.
func (c linkCredentials) ServerHandshake(accepted net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, ok := accepted.(*meteredConn)
	if !ok {
		return nil, nil, errors.New("the TLS handshake has not completed")
	}
	info := credentials.TLSInfo{State: conn.ConnectionState()}
	info.SecurityLevel = credentials.PrivacyAndIntegrity
	return conn, linkInfo{info, conn}, nil
}

// Clone implements credentials.TransportCredentials.
func (c linkCredentials) Clone() credentials.TransportCredentials { return c }

func linkOf(ctx context.Context) (linkInfo, error) {
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(linkInfo); ok {
			return info, nil
		}
	}
	return linkInfo{}, status.Error(codes.Internal, "the call has no TLS connection")
}

// debitCallCost is a tap.ServerInHandle that charges callCost.
func debitCallCost(ctx context.Context, _ *tap.Info) (context.Context, error) {
	link, err := linkOf(ctx)
	if err == nil {
		link.conn.credit.Add(-callCost)
	}
	return ctx, err
}

// refundCallCost is a unary interceptor. Once a call has reached its handler, it refunds twice callCost:
// once for the call and once for the bytes of the request.
func refundCallCost(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if link, err := linkOf(ctx); err == nil {
		link.conn.credit.Add(2 * callCost)
	}
	return handler(ctx, request)
}

// meteredConn is a TLS connection whose reads draw on a token bucket. It fails once the bucket
// is empty.
type meteredConn struct {
	*tls.Conn
	raw     net.Conn
	release func()       // notifies the connLimiter on Close
	credit  atomic.Int64 // refunds and charges since the last Read
	streams atomic.Int32 // running Sync handlers

	// The remaining fields are the token bucket. Only Read uses them.
	tokens, allowance float64
	refilledAt        time.Time
}

func newMeteredConn(secure *tls.Conn, allowance float64, release func()) *meteredConn {
	return &meteredConn{Conn: secure, raw: secure.NetConn(), release: release, tokens: allowance, allowance: allowance, refilledAt: time.Now()}
}

// Read implements net.Conn.
func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	now := time.Now()
	credit := float64(c.credit.Swap(0))
	c.tokens = min(c.allowance, c.tokens+now.Sub(c.refilledAt).Seconds()*refillPerSecond+credit) - float64(n)
	c.refilledAt = now
	if c.tokens < 0 {
		_ = c.raw.Close()
		return 0, errRateLimited
	}
	return n, err
}

// Close implements net.Conn.
func (c *meteredConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// holdOpen keeps the connection open until release is called. After the last release, a deadline closes
// the connection within idleTimeout. The deadline is needed because grpc-go does not count a connection
// as idle while its peer leaves a response unread.
func (c *meteredConn) holdOpen() (release func()) {
	c.streams.Add(1)
	_ = c.raw.SetDeadline(time.Time{})
	return func() {
		if c.streams.Add(-1) == 0 {
			_ = c.raw.SetDeadline(time.Now().Add(idleTimeout))
		}
	}
}
