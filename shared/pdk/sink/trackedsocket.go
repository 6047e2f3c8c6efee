package sink

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/dial"
)

// minTrackedBatches is how many batches are written between two looks at the socket.
const minTrackedBatches = 64

// trackedSocket knows which entries its peer has not acknowledged. A successful write means only that the
// kernel has them.
type trackedSocket struct {
	net.Conn

	written atomic.Int64

	mu      sync.Mutex
	batches []writtenBatch
}

type writtenBatch struct {
	end     int64 // offset in the TCP stream
	entries int
}

// NetConn returns the socket.
func (s *trackedSocket) NetConn() net.Conn { return s.Conn }

// Write implements net.Conn.
func (s *trackedSocket) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.written.Add(int64(n))
	return n, err
}

// endBatch records that the bytes since the last call hold that many entries.
func (s *trackedSocket) endBatch(entries int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.batches) == cap(s.batches) {
		s.dropAcknowledgedLocked()
		s.batches = slices.Grow(s.batches, minTrackedBatches)
	}
	s.batches = append(s.batches, writtenBatch{end: s.written.Load(), entries: entries})
}

// takeUnacknowledged returns the number of entries that may not have arrived, and forgets them.
func (s *trackedSocket) takeUnacknowledged() (entries int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropAcknowledgedLocked()
	for _, batch := range s.batches {
		entries += batch.entries
	}
	s.batches = nil
	return entries
}

func (s *trackedSocket) dropAcknowledgedLocked() {
	written := s.written.Load()
	acknowledged := written - int64(dial.Unacknowledged(s.Conn))
	s.batches = slices.DeleteFunc(s.batches, func(b writtenBatch) bool { return b.end <= acknowledged })
}
