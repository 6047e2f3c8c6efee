// Package relay is a TCP proxy for fault injection. It forwards connections to a target, counts the
// bytes in each direction, and can stall, slow, reset or refuse connections. It does not inspect the
// traffic.
package relay

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Mode is how a relay treats traffic.
type Mode int32

// Relay modes.
const (
	// Pass forwards all data immediately.
	Pass Mode = iota
	// Stall keeps connections open but forwards nothing.
	Stall
	// Trickle forwards one byte per second to the client, and forwards normally to the target.
	Trickle
	// Refuse closes existing connections, and closes new ones immediately.
	Refuse
	// Distant forwards what the target sends after Distance, at any rate. That makes Distance the round trip.
	Distant
)

// Distance is the least round-trip time in the mode Distant, unless SetDistance changes it.
const Distance = 100 * time.Millisecond

// Relay forwards the connections of one listener.
type Relay struct {
	listener net.Listener
	mode     atomic.Int32
	distance atomic.Int64 // a time.Duration
	// Up counts bytes from clients, and Down counts bytes to them.
	Up, Down atomic.Int64
	work     sync.WaitGroup

	mu      sync.Mutex
	target  string
	pairs   map[*connPair]bool
	changed chan struct{} // closed and replaced when the mode changes or the relay closes
	closed  bool
}

type connPair struct {
	client, server net.Conn
	mode           Mode // the connection's current mode
}

// New starts a relay to target on a free loopback port.
func New(target string) (*Relay, error) { return NewAt("127.0.0.1:0", target) }

// NewAt starts a relay to target that listens on address.
func NewAt(address, target string) (*Relay, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	r := &Relay{listener: l, target: target, pairs: map[*connPair]bool{}, changed: make(chan struct{})}
	r.SetDistance(Distance)
	r.work.Go(r.accept)
	return r, nil
}

// Address returns the relay's listen address.
func (r *Relay) Address() string { return r.listener.Addr().String() }

// Bytes returns the number of bytes forwarded in both directions.
func (r *Relay) Bytes() int64 { return r.Up.Load() + r.Down.Load() }

// Set sets the mode of existing and future connections.
func (r *Relay) Set(m Mode) { r.set(m, true) }

// SetDistance sets the delay of the mode Distant.
func (r *Relay) SetDistance(d time.Duration) { r.distance.Store(int64(d)) }

// SetOld sets the mode of existing connections only.
func (r *Relay) SetOld(m Mode) { r.set(m, false) }

// SetNew sets the mode of future connections only.
func (r *Relay) SetNew(m Mode) { r.mode.Store(int32(m)) }

func (r *Relay) set(m Mode, includeFuture bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if includeFuture {
		r.mode.Store(int32(m))
	}
	for p := range r.pairs {
		p.mode = m
		if m == Refuse {
			_ = p.client.Close()
			_ = p.server.Close()
		}
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// Cut resets all existing connections.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p := range r.pairs {
		for _, c := range []net.Conn{p.client, p.server} {
			if t, ok := c.(*net.TCPConn); ok {
				_ = t.SetLinger(0)
			}
			_ = c.Close()
		}
	}
}

// Retarget forwards future connections to address and resets existing ones.
func (r *Relay) Retarget(address string) {
	r.mu.Lock()
	r.target = address
	r.mu.Unlock()
	r.Cut()
}

// Close closes the listener and all connections, and waits for their goroutines.
func (r *Relay) Close() error {
	err := r.listener.Close()
	r.mu.Lock()
	r.closed = true
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
	r.Cut()
	r.work.Wait()
	return err
}

func (r *Relay) accept() {
	for {
		c, err := r.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		r.work.Go(func() { r.forward(c) })
	}
}

func (r *Relay) forward(client net.Conn) {
	defer func() { _ = client.Close() }()
	r.mu.Lock()
	target := r.target
	r.mu.Unlock()
	if Mode(r.mode.Load()) == Refuse {
		return
	}

	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()

	p := &connPair{client: client, server: server}
	r.mu.Lock()
	p.mode = Mode(r.mode.Load())
	if r.closed || p.mode == Refuse {
		r.mu.Unlock()
		return
	}
	r.pairs[p] = true
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.pairs, p)
		r.mu.Unlock()
	}()

	var both sync.WaitGroup
	both.Go(func() { r.pump(p, server, client, &r.Up, false) })
	both.Go(func() { r.pump(p, client, server, &r.Down, true) })
	both.Wait()
}

// state returns a connection's mode and a channel that is closed when the mode changes.
func (r *Relay) state(p *connPair) (m Mode, changed <-chan struct{}, closed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return p.mode, r.changed, r.closed
}

// pump forwards one direction of a connection. It checks the mode again after each read, so a mode set
// during a blocked read applies to the data that the read returns.
func (r *Relay) pump(p *connPair, to, from net.Conn, count *atomic.Int64, down bool) {
	var delayed chan struct{} // closed once the delayed data is forwarded; nil without any
	defer func() {
		awaitDelayed(delayed)
		_ = to.Close()
		_ = from.Close()
	}()
	buf := make([]byte, 32<<10)
	for {
		// Do not read while stalled, so that the sender's buffers fill as on a real network.
		mode, changed, closed := r.state(p)
		if closed {
			return
		}
		if mode == Stall {
			<-changed
			continue
		}

		into := buf
		if mode == Trickle && down {
			into = buf[:1]
		}
		n, err := from.Read(into)
		if err != nil {
			return
		}
		if mode, _, _ := r.state(p); mode == Distant && down {
			data := bytes.Clone(into[:n])
			delayed = r.delay(delayed, func() {
				if err := r.write(p, to, data, count, down); err != nil {
					_ = from.Close()
				}
			})
			continue
		}

		awaitDelayed(delayed)
		if err := r.write(p, to, into[:n], count, down); err != nil {
			return
		}
	}
}

// delay calls forward after the distance, but not before earlier is closed. It returns a channel that is closed
// afterwards. The caller can keep reading, so the distance does not limit the throughput.
func (r *Relay) delay(earlier chan struct{}, forward func()) chan struct{} {
	done := make(chan struct{})
	time.AfterFunc(time.Duration(r.distance.Load()), func() {
		defer close(done)
		awaitDelayed(earlier)
		forward()
	})
	return done
}

func awaitDelayed(done chan struct{}) {
	if done != nil {
		<-done
	}
}

// write forwards data as the connection's mode allows.
func (r *Relay) write(p *connPair, to net.Conn, data []byte, count *atomic.Int64, down bool) error {
	for len(data) > 0 {
		mode, changed, closed := r.state(p)
		if closed {
			return net.ErrClosed
		}
		if mode == Stall {
			<-changed
			continue
		}

		chunk := data
		if mode == Trickle && down {
			chunk = data[:1]
		}
		count.Add(int64(len(chunk)))
		if _, err := to.Write(chunk); err != nil {
			return err
		}
		data = data[len(chunk):]
		if mode == Trickle && down {
			trickleDelay(changed)
		}
	}
	return nil
}

// trickleDelay sleeps for a second, or until the mode changes.
func trickleDelay(changed <-chan struct{}) {
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-changed:
	}
}
