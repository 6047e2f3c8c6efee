package transport

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/rawio"
)

// Sender is the client's side of a session of datagrams.
type Sender interface {
	// Forward has pass called with each datagram of the client, beginning with those that came
	// already, and end once when the session is closed from the client's side. It returns at
	// once.
	Forward(pass func(p []byte), end func())
	// Write sends a datagram to the client.
	Write(p []byte) (int, error)
	Close() error
}

// datagram is as much as one can hold.
const datagram = 64 << 10

var datagrams = sync.Pool{New: func() any { return new([datagram]byte) }}

var errNoDatagrams = errors.New("the upstream connection does not support datagrams")

// Datagrams passes datagrams both ways between the client and the upstream until the upstream
// can't be reached, the session is closed or nothing moves for the read timeout, and closes
// both. A session has memory for datagrams only while one passes.
func Datagrams(client Sender, u *Upgraded, t Timeouts) error {
	defer func() { _, _ = client.Close(), u.Conn.Close() }()
	conn, ok := u.Conn.(*net.UDPConn)
	if !ok {
		return errNoDatagrams
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	s := &session{client: client, motion: motion{began: time.Now()}}
	end := func(why error) {
		s.closed.CompareAndSwap(nil, &why)
		_ = conn.SetReadDeadline(past)
	}
	client.Forward(func(p []byte) {
		var err error
		if len(p) == 0 {
			_, err = conn.Write(p)
		} else {
			_ = raw.Write(func(fd uintptr) bool { err = s.up(fd, p); return true })
		}
		if err != nil {
			end(err)
		}
	}, func() { end(nil) })
	for {
		left := t.Read - s.silent()
		if left <= 0 {
			break // which is how sessions end
		}
		_ = conn.SetReadDeadline(time.Now().Add(left))
		if why := s.closed.Load(); why != nil {
			s.err = *why
			break
		}
		if err := raw.Read(s.down); err != nil && !isTimeout(err) || s.err != nil || s.deaf {
			break
		}
	}
	u.Sent, u.Received = s.sent.Load(), s.received
	return s.err
}

// session is one of datagrams that an upstream is there for.
type session struct {
	motion

	client   Sender
	sent     atomic.Int64
	closed   atomic.Pointer[error] // why it was closed while down waits
	received int64
	err      error // of the upstream
	deaf     bool  // the client can't be sent anything
}

// up sends what the client has sent. What the socket has no room for is lost, as datagrams may
// be: waiting would hold up all clients.
func (s *session) up(fd uintptr, p []byte) error {
	n, err := rawio.Write(fd, p)
	if err == rawio.ErrAgain { //nolint:errorlint // returned bare
		return nil
	}
	if err == nil {
		s.at(time.Now())
		s.sent.Add(int64(n))
	}
	return err
}

// down sends the client all that has come. It runs inside the poller's read.
func (s *session) down(fd uintptr) (done bool) {
	space := datagrams.Get().(*[datagram]byte) //nolint:forcetypeassert // the pool holds nothing else
	defer datagrams.Put(space)
	for {
		n, err := rawio.Read(fd, space[:])
		if err == rawio.ErrAgain { //nolint:errorlint // returned bare
			return false
		}
		if s.err = err; err != nil {
			return true
		}
		s.at(time.Now())
		s.received += int64(n)
		if _, err := s.client.Write(space[:n]); err != nil {
			s.deaf = true
			return true
		}
	}
}
