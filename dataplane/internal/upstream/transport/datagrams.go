package transport

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// DatagramClient is the client side of a UDP session.
type DatagramClient interface {
	// Forward registers two callbacks and returns without blocking. onDatagram is called with each
	// datagram from the client, starting with those already received. onClose is called once when the
	// client side closes the session.
	Forward(onDatagram func(p []byte), onClose func())
	// Write sends a datagram to the client.
	Write(p []byte) (int, error)
	Close() error
}

// maxDatagramBytes is the maximum size of a datagram.
const maxDatagramBytes = 64 << 10

var datagramPool = sync.Pool{New: func() any { return new([maxDatagramBytes]byte) }}

var errNoDatagrams = errors.New("the upstream connection does not support datagrams")

// RelayDatagrams forwards datagrams between the client and the upstream until the upstream is
// unreachable, the session is closed or it is idle for the read timeout. It then closes both sides. A
// session holds a buffer only while it forwards a datagram.
func RelayDatagrams(client DatagramClient, u *Upgraded, t Timeouts) error {
	defer func() {
		_ = client.Close()
		_ = u.Conn.Close()
	}()
	conn, ok := u.Conn.(*net.UDPConn)
	if !ok {
		return errNoDatagrams
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}

	s := &udpSession{client: client, lastActivity: lastActivity{start: time.Now()}}
	end := func(reason error) {
		s.closed.CompareAndSwap(nil, &reason)
		_ = conn.SetReadDeadline(expiredDeadline)
	}
	client.Forward(func(p []byte) {
		var err error
		if len(p) == 0 {
			_, err = conn.Write(p)
		} else {
			_ = raw.Write(func(fd uintptr) bool { err = s.forwardToUpstream(fd, p); return true })
		}
		if err != nil {
			end(err)
		}
	}, func() { end(nil) })

	for {
		left := t.Read - s.idleTime()
		if left <= 0 {
			break // the normal end of a session
		}
		_ = conn.SetReadDeadline(time.Now().Add(left))
		if reason := s.closed.Load(); reason != nil {
			s.err = *reason
			break
		}
		err := raw.Read(s.forwardToClient)
		readFailed := err != nil && !isTimeout(err)
		if readFailed || s.err != nil || s.clientFailed {
			break
		}
	}

	u.Sent = s.sent.Load()
	u.Received = s.received
	return s.err
}

// udpSession is the state of one RelayDatagrams call.
type udpSession struct {
	lastActivity

	client       DatagramClient
	sent         atomic.Int64
	closed       atomic.Pointer[error] // why the session was ended from another goroutine; nil while it is open
	received     int64
	err          error // from the upstream socket
	clientFailed bool  // a write to the client failed
}

// forwardToUpstream sends a client datagram to the upstream. It drops the datagram if the socket buffer
// is full, since blocking would stall all clients.
func (s *udpSession) forwardToUpstream(fd uintptr, p []byte) error {
	n, err := rawio.Write(fd, p)
	if err == rawio.ErrAgain { //nolint:errorlint // the error is never wrapped
		return nil
	}
	if err == nil {
		s.touch(time.Now())
		s.sent.Add(int64(n))
	}
	return err
}

// forwardToClient sends all pending upstream datagrams to the client. It is a RawConn.Read callback.
func (s *udpSession) forwardToClient(fd uintptr) (done bool) {
	buf := datagramPool.Get().(*[maxDatagramBytes]byte)
	defer datagramPool.Put(buf)

	for {
		n, err := rawio.Read(fd, buf[:])
		if err == rawio.ErrAgain { //nolint:errorlint // the error is never wrapped
			return false
		}

		s.err = err
		if err != nil {
			return true
		}

		s.touch(time.Now())
		s.received += int64(n)
		if _, err := s.client.Write(buf[:n]); err != nil {
			s.clientFailed = true
			return true
		}
	}
}
