package transport

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// fragmentTimeout is how long a Close frame waits for the end of a fragmented message. After that,
	// it is sent right after the current fragment.
	fragmentTimeout = 5 * time.Second
	// closeReplyTimeout is how long the peers have to respond to their Close frames.
	closeReplyTimeout = 2 * time.Second
	// lastFragmentTimeout replaces fragmentTimeout in EndWebSockets, which disconnects both peers after endTimeout.
	lastFragmentTimeout = time.Second
	endTimeout          = 2500 * time.Millisecond
	// revokedFrameTimeout is how long the Close frame of a revoked WebSocket waits for the other direction,
	// and then how long the peers have to respond.
	revokedFrameTimeout = time.Second
)

// Status codes of a Close frame (RFC 6455, section 7.4.1).
const (
	goingAway       = 1001
	policyViolation = 1008
)

// webSockets are the open WebSocket tunnels of a Transport, except those that EndWebSockets is ending.
type webSockets struct {
	mu   sync.Mutex
	open map[*webSocket]struct{}
}

var errNoCloseFrame = errors.New("disconnected without a Close frame")

// WebSocketTunnel is Tunnel for a WebSocket, which CloseWebSockets can end cleanly. It returns nil once the
// closing handshake has begun, and an error if the upstream disconnects before that.
func (t *Transport) WebSocketTunnel(client net.Conn, ahead []byte, u *Upgraded, timeouts Timeouts) error {
	up, down := newTunnel(client, u, timeouts)
	w := &webSocket{lastMessage: lastActivity{start: up.start}}
	up.frames = &w.up
	w.up.socket = w
	w.up.direction = up
	w.up.masked = true
	down.frames = &w.down
	w.down.socket = w
	w.down.direction = down

	all := &t.webSockets
	all.mu.Lock()
	if all.open == nil {
		all.open = map[*webSocket]struct{}{}
	}
	all.open[w] = struct{}{}
	all.mu.Unlock()
	defer func() {
		all.mu.Lock()
		delete(all.open, w)
		all.mu.Unlock()
		w.up.release()
		w.down.release()
	}()

	if u.Revoked != nil {
		stop := context.AfterFunc(u.Revoked, w.revoke)
		defer stop()
	}

	err := runTunnel(up, down, ahead, u)
	switch {
	case w.received.Load() > 0, w.isClosing():
		return nil
	case up.firstEOF.Load() == down:
		return &TunnelError{Upstream: true, Err: errNoCloseFrame}
	}
	return err
}

// CloseWebSockets sends a Close frame with status 1001 (going away) to both peers of every WebSocket that has
// carried no message for quiet. Pings are not messages. It does not wait.
func (t *Transport) CloseWebSockets(quiet time.Duration) {
	all := &t.webSockets
	all.mu.Lock()
	defer all.mu.Unlock()
	for w := range all.open {
		if !w.isClosing() && w.lastMessage.idleTime() >= quiet {
			w.goAway(fragmentTimeout)
		}
	}
}

// EndWebSockets is CloseWebSockets for all WebSockets, and ends them within three seconds whatever their peers do.
func (t *Transport) EndWebSockets() {
	all := &t.webSockets
	all.mu.Lock()
	defer all.mu.Unlock()
	for w := range all.open {
		w.goAway(lastFragmentTimeout)
		time.AfterFunc(endTimeout, func() { w.up.direction.close() })
	}
	clear(all.open)
}

// webSocket tracks the closing handshake of one tunnel (RFC 6455, section 7). Each direction stops
// forwarding at the end of its current message. The Close frames are sent only after both have stopped,
// because a peer that receives one may abandon the message that it is sending.
type webSocket struct {
	up, down frameWriter
	// lastMessage is when a part of a message was last forwarded in either direction.
	lastMessage lastActivity

	status  atomic.Uint32 // of the gateway's Close frames; 0 until it begins to close
	overdue atomic.Bool   // the end of a fragmented message is no longer awaited
	// stopped counts the directions that have stopped forwarding.
	// sent counts the directions that have written a Close frame.
	// received counts the directions that have read a Close frame.
	stopped, sent, received atomic.Int32
}

func (w *webSocket) isClosing() bool { return w.status.Load() != 0 }

// goAway closes the WebSocket after the current messages, or after the current frames once patience has passed.
func (w *webSocket) goAway(patience time.Duration) {
	w.status.CompareAndSwap(0, goingAway)
	w.advanceClose()
	time.AfterFunc(patience, func() {
		w.overdue.Store(true)
		w.advanceClose()
	})
}

// revoke closes the WebSocket after the current frames. A peer that does not finish its frame, or does not
// read, can neither keep it open nor keep the Close frame from the other direction.
func (w *webSocket) revoke() {
	w.status.Store(policyViolation)
	w.overdue.Store(true)
	w.advanceClose()
	time.AfterFunc(revokedFrameTimeout, func() { w.up.advanceClose(true) })
	time.AfterFunc(revokedFrameTimeout, func() { w.down.advanceClose(true) })
	time.AfterFunc(2*revokedFrameTimeout, func() { w.up.direction.close() })
}

// advanceClose takes the next step of the closing handshake in both directions, even if they are idle.
// It uses goroutines because the writes may block.
func (w *webSocket) advanceClose() {
	go w.up.advanceClose(false)
	go w.down.advanceClose(false)
}

// frameWriter forwards the frames of one direction, and can end them with a Close frame.
type frameWriter struct {
	socket    *webSocket
	direction *tunnelDirection
	masked    bool // frames sent to a server must be masked

	mu       sync.Mutex // held while writing
	scanner  frameScanner
	stopped  bool // forwarding has stopped, and further data is dropped
	sent     bool // a Close frame was written
	received bool // a Close frame was read
	released bool // the tunnel has ended
}

// write forwards p. While closing, it drops everything after the end of the current message.
func (f *frameWriter) write(p []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := 0
	hasMessage := false
	for !f.stopped && n < len(p) && !f.shouldStopLocked() {
		n += f.scanner.scan(p[n:])
		hasMessage = hasMessage || f.scanner.isDataFrame()
	}

	if n > 0 {
		if _, err := f.direction.send(p[:n]); err != nil {
			return err
		}
		if hasMessage {
			f.socket.lastMessage.last.Store(f.direction.last.Load()) // the time that send has recorded
		}
		if f.scanner.closed && !f.sent { // the peer's own Close frame
			f.sent = true
			f.socket.sent.Add(1)
		}
	}

	f.advanceCloseLocked(false)
	for n < len(p) {
		n += f.scanner.scan(p[n:])
	}
	if f.scanner.closed && !f.received {
		f.received = true
		f.socket.received.Add(1)
		f.scheduleClose()
	}
	return nil
}

func (f *frameWriter) shouldStopLocked() bool {
	w := f.socket
	s := &f.scanner
	if !w.isClosing() || !s.betweenFrames() {
		return false
	}
	return !s.fragmented || s.closed || w.overdue.Load()
}

// advanceClose takes the next step of the closing handshake, if one is due. last means that this is the
// last chance to write in this direction.
func (f *frameWriter) advanceClose(last bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.released {
		f.advanceCloseLocked(last)
	}
}

func (f *frameWriter) advanceCloseLocked(last bool) {
	w := f.socket
	if !f.stopped && f.shouldStopLocked() {
		f.stopped = true
		if w.stopped.Add(1) == 2 {
			w.advanceClose()
		}
	}
	if !f.stopped || f.sent {
		return
	}
	if !last && w.stopped.Load() < 2 {
		return // wait until the other direction has stopped too
	}
	f.sent = true
	_, _ = f.direction.send(closeFrame(uint16(w.status.Load()), f.masked)) // ignore the error, so that the other peer still gets its Close frame
	w.sent.Add(1)
	f.scheduleClose()
}

// scheduleClose closes the connections once both Close frames have been sent: immediately if both peers
// have replied, and otherwise after closeReplyTimeout.
func (f *frameWriter) scheduleClose() {
	w := f.socket
	if !w.isClosing() || w.sent.Load() < 2 {
		return
	}
	wait := closeReplyTimeout
	if w.received.Load() == 2 {
		wait = 0
	}
	time.AfterFunc(wait, func() { f.direction.close() })
}

// release waits for any write in progress, and prevents the closing handshake from writing later.
func (f *frameWriter) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.released = true
}

func closeFrame(status uint16, masked bool) []byte {
	if !masked {
		return binary.BigEndian.AppendUint16([]byte{finBit | opcodeClose, 2}, status)
	}
	frame := []byte{finBit | opcodeClose, maskBit | 2, 0, 0, 0, 0}
	_, _ = rand.Read(frame[2:]) // never fails
	return binary.BigEndian.AppendUint16(frame, status^binary.BigEndian.Uint16(frame[2:]))
}
