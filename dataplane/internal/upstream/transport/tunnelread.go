package transport

import (
	"errors"
	"io"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// Buffer sizes, in bytes. A tunnel borrows a large buffer only while it has data to forward, because
// the node's connection limit assumes that idle tunnels use little memory.
const (
	idleBufferSize   = 2 << 10
	recordBufferSize = 16 << 10 // the largest TLS record
	socketBufferSize = 32 << 10
)

// blockingReader returns a function that waits for data and forwards it, for sources that
// drainSocket cannot read.
func (d *tunnelDirection) blockingReader() func() error {
	records := rawio.RecordsOf(d.from)
	if records != nil {
		records.LimitReadAhead()
	}

	idle := make([]byte, idleBufferSize)
	return func() error {
		n, err := d.from.Read(idle)
		switch {
		case n < len(idle) || err != nil:
			d.forward(idle[:n])
		case records != nil:
			err = d.forwardRecord(idle, records)
		default:
			err = d.forwardBurst(idle)
		}

		d.eof = errors.Is(err, io.EOF)
		if d.eof {
			return nil
		}
		return err
	}
}

// forwardRecord forwards start and the rest of its TLS record in one write. It never waits for the
// source.
func (d *tunnelDirection) forwardRecord(start []byte, records *rawio.RecordConn) error {
	borrowed := rawio.GetBuffer(recordBufferSize)
	defer rawio.PutBuffer(borrowed)
	buf := *borrowed

	copied := copy(buf, start)
	records.SetPaused(true)
	n, err := d.from.Read(buf[copied:])
	records.SetPaused(false)
	d.forward(buf[:len(start)+n])
	if isTimeout(err) { // nothing more was buffered
		return nil
	}
	return err
}

// forwardBurst forwards start, and then keeps copying until a read does not fill the buffer.
func (d *tunnelDirection) forwardBurst(start []byte) (err error) {
	borrowed := rawio.GetBuffer(socketBufferSize)
	defer rawio.PutBuffer(borrowed)
	buf := *borrowed

	d.forward(start)
	for n := len(buf); n == len(buf) && err == nil && d.err == nil; {
		d.armReadDeadline()
		n, err = d.from.Read(buf)
		d.forward(buf[:n])
	}
	return err
}

// drainSocket forwards all available data from a plaintext socket. It is a RawConn.Read callback. After
// a short read it waits without reading again, because any new data wakes the edge-triggered poller. An
// EOF that arrived with the last bytes does not wake the poller, so onHangup reports it instead.
func (d *tunnelDirection) drainSocket(fd uintptr) bool {
	borrowed := rawio.GetBuffer(socketBufferSize)
	defer rawio.PutBuffer(borrowed)
	buf := *borrowed

	for {
		n, err := rawio.Read(fd, buf)
		switch {
		case err == rawio.ErrAgain: //nolint:errorlint // the error is never wrapped
			return false
		case err != nil:
			d.err = err
			return true
		case n == 0:
			d.eof = true
			return true
		}
		d.forward(buf[:n])
		if d.err != nil {
			return true
		}
		if n == len(buf) {
			continue
		}
		d.armReadDeadline()
		if !d.hungUp.Load() {
			return false
		}
	}
}

// forward writes p to the destination, and stores a failure in d.err.
func (d *tunnelDirection) forward(p []byte) {
	if len(p) > 0 {
		d.err = d.write(p)
	}
}
