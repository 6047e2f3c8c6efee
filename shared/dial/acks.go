package dial

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// AckTimeout is how long the peer of a Dialer's connection may acknowledge none of the data sent to it.
const AckTimeout = 20 * time.Second

const (
	// minAckTimeout leaves time to send a lost packet again. It is also the shortest time between two checks.
	minAckTimeout = time.Second
	// maxAckTimeout is about when Linux gives up by itself.
	maxAckTimeout = 15 * time.Minute
	// checksPerTimeout is high enough that the kernel retransmits once more between a check and the timeout.
	// The kernel applies a new TCP_USER_TIMEOUT only from the next retransmission on.
	checksPerTimeout = 3
)

// AckWatch ends a TCP connection whose data stays unacknowledged. Reads and writes then fail, usually with
// ETIMEDOUT. It works only on Linux, and stops when the connection is closed. A nil AckWatch is valid.
//
// TCP_USER_TIMEOUT alone would also end the connection to a live peer that does not read. The watch therefore
// checks the socket periodically, and sets that option only while the peer is silent.
type AckWatch struct {
	socket  syscall.RawConn
	timeout atomic.Int64

	mu       sync.Mutex
	timer    *time.Timer
	interval time.Duration // time between checks, derived from the shortest timeout so far
	armed    bool          // the watch has set TCP_USER_TIMEOUT
}

// WatchAcks starts to watch a connection from Unwatched. A timeout of 0 means the kernel's.
// It returns nil if the connection is not TCP.
func WatchAcks(conn net.Conn, timeout time.Duration) *AckWatch {
	socket := socketOf(conn)
	if socket == nil {
		return nil
	}
	w := &AckWatch{socket: socket, interval: checkInterval(timeout)}
	w.timeout.Store(int64(timeout))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(minAckTimeout, w.check) // early, to free the memory of a short connection
	return w
}

// SetTimeout changes the timeout, without a system call.
func (w *AckWatch) SetTimeout(timeout time.Duration) {
	if w == nil || w.timeout.Load() == int64(timeout) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timeout.Store(int64(timeout))
	if interval := checkInterval(timeout); interval < w.interval {
		w.interval = interval
		w.timer.Reset(minAckTimeout)
	}
}

// IsOverdue reports whether the peer was silent at the last check.
func (w *AckWatch) IsOverdue() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.armed
}

func (w *AckWatch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.socket.Control(w.checkLocked); err == nil {
		w.timer.Reset(w.interval)
	}
}

func (w *AckWatch) checkLocked(fd uintptr) {
	timeout := boundAckTimeout(time.Duration(w.timeout.Load()))
	silent := isSilent(fd, timeout)
	switch {
	case silent == w.armed:
	case w.armed:
		setUserTimeout(fd, 0)
		w.armed = false
	case !hasUserTimeout(fd): // the connection's owner may have set its own
		setUserTimeout(fd, timeout)
		w.armed = true
	}
}

func boundAckTimeout(timeout time.Duration) time.Duration {
	if timeout <= 0 {
		return maxAckTimeout
	}
	return min(max(timeout, minAckTimeout), maxAckTimeout)
}

func checkInterval(timeout time.Duration) time.Duration {
	return min(max(boundAckTimeout(timeout)/checksPerTimeout, minAckTimeout), AckTimeout)
}

// IsSilent reports whether the kernel is sending a connection's data again and gets no reply.
func IsSilent(conn net.Conn) (silent bool) {
	if socket := socketOf(conn); socket != nil {
		_ = socket.Control(func(fd uintptr) { silent = isSilent(fd, 0) })
	}
	return silent
}

// Unacknowledged returns how many written bytes the peer has not acknowledged, or 0 if that is unknown.
// It works after the connection has failed, but not after Close.
func Unacknowledged(conn net.Conn) (n int) {
	if socket := socketOf(conn); socket != nil {
		_ = socket.Control(func(fd uintptr) { n = unacknowledged(fd) })
	}
	return n
}

// socketOf returns the TCP socket of a connection, also under TLS, or nil.
func socketOf(conn net.Conn) syscall.RawConn {
	switch c := conn.(type) {
	case *net.TCPConn:
		socket, _ := c.SyscallConn()
		return socket
	case interface{ NetConn() net.Conn }:
		return socketOf(c.NetConn())
	}
	return nil
}
