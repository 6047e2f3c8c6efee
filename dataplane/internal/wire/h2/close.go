package h2

import (
	"errors"
	"os"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// Close closes the connection immediately.
func (c *Conn) Close() {
	c.shutdown(ErrClosed)
	_ = c.nc.Close()
}

// shutdown marks the connection as ended with err and wakes all waiters.
func (c *Conn) shutdown(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	if err == nil {
		err = ErrClosed
	}
	c.err = err
	close(c.done)
	for _, s := range c.streams {
		s.failLocked(err)
	}
	c.drained.Broadcast()
}

// closeIfDrainedLocked ends a connection that is shutting down and has no streams left.
func (c *Conn) closeIfDrainedLocked() {
	serverGoingAway := !c.o.Server && c.peerGoAway != nil
	shuttingDown := c.sentFinalGoAway || serverGoingAway
	if !shuttingDown || len(c.streams) > 0 || c.err != nil {
		return
	}
	if c.flushing || len(c.out) > 0 {
		return // flushLocked checks again when it is done
	}
	c.err = ErrClosed
	close(c.done)
	c.drained.Broadcast()
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || !c.o.Server {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0))
		return
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Second)) // wait for the peer to close its side
	go func() { _ = half.CloseWrite() }()                 // with TLS this writes an alert, which may block
}

// lingerAfterError closes the write side and discards input, so that the peer can read the GOAWAY that
// reports its protocol error.
func (c *Conn) lingerAfterError() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	if err := half.CloseWrite(); err == nil {
		c.discardInput()
	}
}

// lingerUntilAcked discards input until the client has acknowledged the last response of a graceful
// shutdown. It gives up when the client closes or stops making progress, or after WriteTimeout.
func (c *Conn) lingerUntilAcked() {
	var unacked rawio.Unacked
	deadline := time.Now().Add(c.o.WriteTimeout)
	for unacked.Any(rawio.Underlying(c.nc)) && time.Now().Before(deadline) {
		open := c.discardInput()
		if !open {
			return
		}
	}
}

// maxDiscardReads limits the reads of one call to discardInput, so that a peer that keeps sending cannot keep it busy.
const maxDiscardReads = 64

// discardInput reads and drops input for up to a second, and reports whether the connection is still
// open.
func (c *Conn) discardInput() bool {
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Second))
	for range maxDiscardReads {
		if _, err := c.nc.Read(c.in[:cap(c.in)]); err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
	return true
}
