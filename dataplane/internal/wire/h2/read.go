package h2

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
)

// MaxRapidResetFactor times Options.MaxStreams is the number of streams that a client may reset between
// two sweeps. Legitimate clients also reset streams, on timeouts, but more than this is treated as a
// rapid reset attack (CVE-2023-44487).
const MaxRapidResetFactor = 16

// The read buffer starts at initialReadBuffer bytes. When full, it asks for as much again, up to maxReadBufferGrowth.
const (
	initialReadBuffer   = 4 << 10
	maxReadBufferGrowth = 32 << 10
)

// maxQueuedBytes is the amount of unwritten output above which the peer is disconnected for not reading.
// It leaves room above maxPendingBytes for control frames, which are queued without waiting.
const maxQueuedBytes = 4 * maxPendingBytes

// readLoop reads and handles frames until the connection ends.
func (c *Conn) readLoop() error {
	c.in = make([]byte, 0, initialReadBuffer)
	wantPreface := c.o.Server
	for {
		if len(c.in) == cap(c.in) {
			c.in = slices.Grow(c.in, min(max(cap(c.in), initialReadBuffer), maxReadBufferGrowth))
		}

		n, err := c.nc.Read(c.in[len(c.in):cap(c.in)])
		c.in = c.in[:len(c.in)+n]
		if n > 0 {
			if err := c.handleFrames(&wantPreface); err != nil {
				return err
			}
		}

		if err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.err != nil {
				return c.err
			}
			if len(c.streams) == 0 {
				return ErrClosed // a read error is a clean close if no stream is open
			}
			if !c.o.Server && c.peerGoAway != nil && c.peerGoAway.Code != NoError {
				return c.peerGoAway
			}
			if errors.Is(err, io.EOF) {
				return io.ErrUnexpectedEOF // streams would mistake io.EOF for the end of their bodies
			}
			return err
		}
	}
}

// handleFrames handles all complete frames in the read buffer.
func (c *Conn) handleFrames(wantPreface *bool) error {
	b := c.in
	if *wantPreface {
		n := min(len(b), len(preface))
		if string(b[:n]) != preface[:n] {
			return protocolErrorf("no connection preface")
		}
		if n < len(preface) {
			return nil
		}
		b = b[n:]
		*wantPreface = false
	}

	c.mu.Lock()
	if c.err != nil { // discard input while waiting for the peer to close
		c.mu.Unlock()
		c.in = c.in[:0]
		return nil
	}

	c.lastReceived = clock.Now()
	var err error
	progressed := false
	for err == nil {
		f, n, connErr := parseFrame(b)
		if connErr != nil {
			err = connErr
			break
		}
		if n == 0 {
			break
		}
		b = b[n:]
		progressed = true
		if connErr := c.handleFrameLocked(&f); connErr != nil {
			err = connErr
		}
	}

	// The Partial timer restarts after each complete frame, since every read of a continuous body may
	// end mid-frame. A header block is timed as a whole.
	hasPartial := len(b) > 0 || c.block.open
	timerStopped := c.partialSince.IsZero()
	restartTimer := progressed && !c.block.open
	switch {
	case !hasPartial:
		c.partialSince = time.Time{}
	case timerStopped || restartTimer:
		c.partialSince = c.lastReceived
	}

	if len(c.out) > maxQueuedBytes && err == nil {
		// The peer is not reading our replies to PING and similar frames.
		err = &ConnError{EnhanceYourCalm, "too many queued frames: peer is not reading"}
	}
	if c.o.Server && c.rapidResets > MaxRapidResetFactor*c.o.MaxStreams && err == nil {
		err = &ConnError{EnhanceYourCalm, "too many rapid stream resets"}
	}

	c.flushAsyncLocked()
	c.mu.Unlock()
	c.in = c.in[:copy(c.in[:cap(c.in)], b)]
	c.wakeAll()
	return err
}

// wakeAll wakes the readers of the streams that received frames, and dispatches new streams. It runs
// once per batch of frames.
func (c *Conn) wakeAll() {
	for _, s := range c.woken {
		s.queued = false
		s.signalRead()
	}
	c.woken = c.woken[:0]
	for _, s := range c.opened {
		c.o.OnStream(s)
	}
	clear(c.opened)
	c.opened = c.opened[:0]
}

func (c *Conn) queueWakeup(s *Stream) {
	if !s.queued {
		s.queued = true
		c.woken = append(c.woken, s)
	}
}
