package http1

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/rawio"
)

const (
	// patience is how long an upstream is waited for before anybody looks whether the client
	// still waits, too. Nearly all answers are there by then, and pay nothing for it: not a
	// system call, and a lock that others want at most once in that time.
	patience = 50 * time.Millisecond
	// restless is how many times in a row the lookout looks for nothing before it rests: it
	// is requests that have to wake it.
	restless = 20
)

// lookout notices clients that go away, above all while an upstream is waited for. It knows the
// connections on which a wait has begun lately, or a first exchange has ended, and hands those
// that it meets again to the system, which tells of their end. That is one call in the life of a
// connection.
type lookout struct {
	log hclog.Logger

	looking sync.Mutex // held by look, and by close

	mu      sync.Mutex
	fresh   []*conn
	spare   []*conn // what fresh was before
	timer   *time.Timer
	resting bool
	idle    int // looks for nothing
	closed  bool

	hangups rawio.Hangups
}

func newLookout(log hclog.Logger) *lookout {
	return &lookout{log: log, resting: true}
}

// begins is called with a connection on which a wait has begun, unless it is known already.
func (l *lookout) begins(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fresh = append(l.fresh, c)
	if !l.resting || l.closed {
		return
	}
	l.resting = false
	if l.timer == nil {
		l.timer = time.AfterFunc(patience, l.look)
	} else {
		l.timer.Reset(patience)
	}
}

// look goes through the connections that are fresh.
func (l *lookout) look() {
	l.looking.Lock()
	defer l.looking.Unlock()
	l.mu.Lock()
	list := l.fresh
	l.fresh, l.spare = l.spare[:0], nil
	l.mu.Unlock()
	left := 0
	for _, c := range list {
		if c.waits() {
			list[left] = c
			left++
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fresh = append(l.fresh, list[:left]...)
	clear(list)
	if cap(list) <= 4096 {
		l.spare = list
	}
	if l.idle++; len(list)+len(l.fresh) > 0 { // what came meanwhile has woken nobody
		l.idle = 0
	}
	if l.resting = l.closed || l.idle >= restless; !l.resting {
		l.timer.Reset(patience)
	}
}

// add has the system tell when the client of a connection ends its side. It returns the
// number by which the connection is known, 0 when that can't be.
func (l *lookout) add(c *conn) int32 {
	socket := rawio.Below(c.nc)
	if socket == nil {
		return 0
	}
	id, err := l.hangups.Add(socket, c.left)
	if err != nil && !errors.Is(err, net.ErrClosed) { // closed meanwhile
		l.log.Debug("cannot detect client disconnects", "error", err)
	}
	return id
}

// close ends it, once there are no connections any more.
func (l *lookout) close() {
	l.looking.Lock()
	defer l.looking.Unlock()
	l.mu.Lock()
	l.closed = true
	if l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	l.hangups.Close()
}

// watch is what is known of a client whose answer is waited for.
type watch struct {
	mu      sync.Mutex
	watcher h2.Watcher // nil while nobody waits
	turn    uint32     // counts watchers
	seen    uint32     // the last turn that the lookout has seen
	listed  bool       // by the lookout, as fresh
	long    bool       // this watcher has waited for long
	id      int32      // the lookout's, 0 for none
	ended   bool       // the client has ended its side
	told    bool       // a watcher was: nobody waits any more
}

// Watch implements transport.Client. A client that ends its side has gone, as nginx takes it,
// but one whose answer comes quickly gets it all the same.
func (c *conn) Watch(w h2.Watcher) bool {
	s := &c.watch
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.told {
		if w != nil {
			go w.Gone()
		}
		return false
	}
	if s.watcher = w; w == nil {
		return true
	}
	s.turn++
	if s.long = false; !s.listed {
		s.listed = true
		c.e.lookout.begins(c)
	}
	return true
}

// waits is called by the lookout now and then. It returns false when the connection need not
// be looked at again before another wait begins.
func (c *conn) waits() bool {
	s := &c.watch
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watcher != nil && s.seen != s.turn {
		s.seen = s.turn
		return true
	}
	if s.listed = false; s.id == 0 {
		s.id = c.e.lookout.add(c)
	}
	if s.watcher != nil {
		s.long = true
		s.tellLocked()
	}
	return false
}

// rests is called when an exchange has ended: nobody waits any more. The lookout gets to know
// connections on which nobody has.
func (c *conn) rests() {
	s := &c.watch
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watcher = nil; !s.listed && s.id == 0 && c.keep && c.raw != nil {
		s.listed = true
		c.e.lookout.begins(c)
	}
}

// left is called when the client has ended its side. An end that came with the last bytes has
// not woken the loop, which may wait already: shutting a side that has ended does nothing else.
func (c *conn) left() {
	s := &c.watch
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.tellLocked()
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
}

func (s *watch) tellLocked() {
	if s.ended && s.long && s.watcher != nil {
		go s.watcher.Gone() // which may write to another connection
		s.watcher, s.told = nil, true
	}
}

// gone tells whether a watcher was told so.
func (c *conn) gone() bool {
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	return c.watch.told
}

// unwatch is called once the connection has ended.
func (c *conn) unwatch() {
	c.watch.mu.Lock()
	id := c.watch.id
	c.watch.watcher = nil
	c.watch.mu.Unlock()
	if id != 0 {
		c.e.lookout.hangups.Forget(id)
	}
}
