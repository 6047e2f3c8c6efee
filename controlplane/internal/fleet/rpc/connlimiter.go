package rpc

import (
	"crypto/tls"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// maxHandshakes bounds concurrent TLS handshakes.
	// maxAnonymous bounds the connections without a client certificate, which may only call Join.
	maxHandshakes, maxAnonymous = 4096, 256
	// anonymousLifetime is how long a connection without a client certificate may stay open.
	anonymousLifetime = 30 * time.Second
	// handshakeWait is how long a new connection waits for a handshake slot before it evicts another.
	handshakeWait = 100 * time.Millisecond
)

// connLimiter bounds the connections of peers that have not shown a certificate. It never
// evicts an authenticated connection.
type connLimiter struct {
	freed chan struct{} // signaled when a handshake ends

	mu                     sync.Mutex
	handshaking, anonymous *connSet
	authenticated          map[net.Conn]*tls.Conn
	lastAuthenticated      time.Time
	closed                 bool
}

func newConnLimiter(handshakes, anonymous int) *connLimiter {
	return &connLimiter{
		freed:         make(chan struct{}, 1),
		handshaking:   newConnSet(handshakes),
		anonymous:     newConnSet(anonymous),
		authenticated: map[net.Conn]*tls.Conn{},
	}
}

// connLimits returns maxHandshakes and maxAnonymous, lowered to leave file descriptors for nodes.
func connLimits() (handshakes, anonymous int) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return maxHandshakes, maxAnonymous
	}
	return int(min(maxHandshakes, max(16, files.Cur/4))), int(min(maxAnonymous, max(16, files.Cur/16)))
}

// admit takes a handshake slot. If none is free, it evicts another handshake, but it first waits as
// long as nodes keep completing theirs. That happens when a whole fleet reconnects, and an evicted node
// would only dial again.
func (l *connLimiter) admit(raw net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.handshaking.isFull() {
		wait := handshakeWait - min(time.Since(l.lastAuthenticated), time.Since(l.handshaking.oldest()))
		if wait <= 0 {
			break
		}
		l.mu.Unlock()
		timer := time.NewTimer(wait)
		select {
		case <-l.freed:
		case <-timer.C:
		}
		timer.Stop()
		l.mu.Lock()
	}
	l.addLocked(l.handshaking, raw)
}

func (l *connLimiter) addLocked(set *connSet, raw net.Conn) {
	if l.closed {
		_ = raw.Close()
		return
	}
	set.add(raw)
}

// handshakeDone releases the slot that admit took. authenticated is nil unless the peer has shown a
// certificate.
func (l *connLimiter) handshakeDone(raw net.Conn, authenticated *tls.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handshaking.remove(raw)
	if authenticated != nil {
		l.authenticated[raw] = authenticated
		l.lastAuthenticated = time.Now()
	}
	select {
	case l.freed <- struct{}{}:
	default:
	}
}

// trackAnonymous counts a connection without a certificate until release is called, and closes
// it after anonymousLifetime.
func (l *connLimiter) trackAnonymous(raw net.Conn) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addLocked(l.anonymous, raw)
	timer := time.AfterFunc(anonymousLifetime, func() { _ = raw.Close() })
	return func() {
		timer.Stop()
		l.untrack(raw)
	}
}

// untrack stops counting a closed connection.
func (l *connLimiter) untrack(raw net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.anonymous.remove(raw)
	delete(l.authenticated, raw)
}

// closeAuthenticated closes all authenticated connections, to finish a graceful stop. Unlike
// grpc.Server.Stop, it does not wait for peers that withhold their HTTP/2 preface or do not read the
// TLS close alert.
func (l *connLimiter) closeAuthenticated() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for raw := range l.authenticated {
		_ = raw.Close()
	}
}

// CloseConnections closes the authenticated network connections for which untrusted returns true, and
// returns their number.
func (s *Server) CloseConnections(untrusted func(tls.ConnectionState) bool) (closed int) {
	s.limiter.mu.Lock()
	conns := maps.Clone(s.limiter.authenticated)
	s.limiter.mu.Unlock()
	for raw, secure := range conns {
		if _, inProcess := raw.(interface{ InProcess() }); !inProcess && untrusted(secure.ConnectionState()) {
			_ = raw.Close()
			closed++
		}
	}
	return closed
}

// close closes all unauthenticated connections, which would otherwise delay a graceful stop.
func (l *connLimiter) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.handshaking.closeAll()
	l.anonymous.closeAll()
}
