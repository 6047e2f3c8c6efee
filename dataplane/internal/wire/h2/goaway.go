package h2

import "fmt"

// maxGoAwayReason is how many bytes of a GOAWAY's debug data are kept.
const maxGoAwayReason = 128

// GoAwayError is a GOAWAY frame from the peer.
type GoAwayError struct {
	Code   ErrCode
	Reason string
}

func (e *GoAwayError) Error() string { return fmt.Sprintf("GOAWAY %+q (code %d)", e.Reason, e.Code) }

// PeerGoAway returns the last GOAWAY that the peer has sent, or nil.
func (c *Conn) PeerGoAway() *GoAwayError {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peerGoAway
}

// GoAway starts a graceful shutdown: open streams finish, and then the connection ends. A server with
// open streams still accepts new ones until FinalGoAway, since the peer may not have seen the GOAWAY
// yet.
func (c *Conn) GoAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.goingAway {
		return
	}
	c.goAwayLocked()
}

func (c *Conn) goAwayLocked() {
	c.goingAway = true
	if len(c.streams) == 0 || !c.o.Server {
		c.finalGoAwayLocked()
		return
	}
	c.out = appendGoAway(c.out, maxID, NoError, "")
	c.flushAsyncLocked()
}

// FinalGoAway sends a second GOAWAY with the real last stream ID. Call it some time after GoAway.
func (c *Conn) FinalGoAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && c.goingAway && !c.sentFinalGoAway {
		c.finalGoAwayLocked()
	}
}

func (c *Conn) finalGoAwayLocked() {
	if c.sentFinalGoAway {
		return
	}
	c.sentFinalGoAway = true
	c.out = appendGoAway(c.out, c.lastID, NoError, "")
	c.flushAsyncLocked()
}

// Retire closes a client connection when its open and reserved streams have ended. GOAWAY is sent only
// then, so that the server has no reason to end those streams early.
func (c *Conn) Retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	c.goAwayIfRetiredLocked()
}

func (c *Conn) goAwayIfRetiredLocked() {
	if c.retired && c.err == nil && len(c.streams)+c.reserved == 0 {
		c.goAwayLocked()
	}
}

// AnnounceGoAway starts a graceful shutdown of a server connection. Unlike GoAway, it accepts new
// streams until FinalGoAway even if the connection is idle, so that a request in transit is not
// refused.
func (c *Conn) AnnounceGoAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.goingAway {
		return
	}
	c.goingAway = true
	c.out = appendGoAway(c.out, maxID, NoError, "")
	c.flushAsyncLocked()
}

// Rotated reports whether the peer sent GOAWAY after it had accepted streams.
func (c *Conn) Rotated() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peerLastID > 0 && c.peerLastID < c.nextID
}
