package transport

import (
	"errors"
	"io"
	"sync"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// maxReplayBytes limits the copy of a streamed body. An upstream that does not process a stream receives
// at most its initial flow-control window, which is 64 KiB for nginx and 1 MiB for Go's server.
const maxReplayBytes = 2 << 20

// replayBody copies what a bodyWriter reads from the client until the upstream responds. If the upstream
// did not process the stream (RFC 9113, 8.7), it becomes the request's body: the copy, then the rest.
//
// The writer may be waiting for the client at that point. Interrupting its read would end the body, so the
// read continues, and its result is added to the copy.
type replayBody struct {
	writer *bodyWriter

	mu      sync.Mutex
	data    []byte
	err     error // of the writer's last read
	charged int64 // bytes reserved in the memory budget
	dropped bool  // the copy is incomplete
	rewound bool
}

// record adds the result of a read to the copy, or drops the copy if it does not fit.
func (r *replayBody) record(p []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.dropped && !r.rewound {
		r.growLocked(len(r.data) + len(p))
	}
	if !r.dropped {
		r.data = append(r.data, p...)
		r.err = err
	}
}

// growLocked makes room for size bytes, or drops the copy.
func (r *replayBody) growLocked(size int) {
	if size <= cap(r.data) {
		return
	}
	capacity := min(max(size, 2*cap(r.data)), maxReplayBytes)
	charge := int64(max(capacity-unchargedBufferSize, 0))
	fits := size <= capacity && r.writer.x.TryReserve(charge-r.charged)
	if !fits {
		r.dropped = true
		r.freeLocked()
		return
	}
	r.charged = charge
	r.data = append(make([]byte, 0, capacity), r.data...)
}

func (r *replayBody) freeLocked() {
	r.writer.x.Release(r.charged)
	r.charged = 0
	r.data = nil
}

// drop frees the copy and stops copying.
func (r *replayBody) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropped = true
	r.freeLocked()
}

// rewind makes r the request's body and the owner of its writer. It returns false if the copy is
// incomplete.
func (r *replayBody) rewind() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dropped {
		return false
	}
	r.rewound = true
	r.writer.stopped.Store(true)
	r.writer.x.Request.Body = r
	r.writer.x.OnRelease(r)
	return true
}

// take moves the start of the copy to p.
func (r *replayBody) take(p []byte) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := copy(p, r.data)
	r.data = r.data[n:]
	if len(r.data) == 0 {
		r.freeLocked()
	}
	return n
}

// Read implements pdk.Body.
func (r *replayBody) Read(p []byte) (int, error) {
	n := r.take(p)
	if n == 0 {
		<-r.writer.done
		n = r.take(p)
	}
	switch {
	case n > 0 || len(p) == 0:
		return n, nil
	case errors.Is(r.err, h2.ErrBodyTimeout): // a later read may succeed
		r.err = nil
		return 0, h2.ErrBodyTimeout
	case r.err != nil:
		return 0, r.err
	}
	return r.writer.src.Read(p)
}

// Came is false if the client's body says that more may arrive. See pdk.Exchange.IsOpenStream.
func (r *replayBody) Came() bool {
	body, ok := r.writer.src.(interface{ Came() bool })
	return !ok || body.Came()
}

// Close interrupts a Read that is waiting for the client.
func (r *replayBody) Close() error {
	if c, ok := r.writer.src.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Release implements pdk.Releaser.
func (r *replayBody) Release() { r.writer.stop() }
