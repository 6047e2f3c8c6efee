package prometheus

import (
	"maps"
	"sync"
	"sync/atomic"
)

// copiesPerLookup is how many entries an index may copy for each lookup that needed the lock.
const copiesPerLookup = 8

// index is a copy-on-write map that publishes new entries in batches, so that adding one takes amortized constant
// time. Its lock is seriesSet.mu. The zero value is empty.
type index[K comparable, V any] struct {
	public atomic.Pointer[map[K]*V]

	pending       map[K]*V
	lockedLookups int
}

// published returns the entries that can be read without the lock. The newest may be missing.
func (m *index[K, V]) published() map[K]*V {
	if entries := m.public.Load(); entries != nil {
		return *entries
	}
	return nil
}

func (m *index[K, V]) getLocked(key K) *V {
	v := m.pending[key]
	if v == nil {
		return m.published()[key]
	}

	m.countLookupLocked()
	return v
}

func (m *index[K, V]) addLocked(key K, v *V) {
	if m.pending == nil {
		m.pending = map[K]*V{}
	}
	m.pending[key] = v
	m.countLookupLocked()
}

func (m *index[K, V]) countLookupLocked() {
	m.lockedLookups++
	if m.lockedLookups*copiesPerLookup >= len(m.published()) {
		m.publishLocked()
	}
}

// publishLocked publishes and returns all entries.
func (m *index[K, V]) publishLocked() map[K]*V {
	if m.pending == nil {
		return m.published()
	}

	next := m.pending
	if old := m.published(); old != nil {
		next = maps.Clone(old)
		maps.Copy(next, m.pending)
	}
	m.public.Store(&next)
	m.pending = nil
	m.lockedLookups = 0
	return next
}

// publish is like publishLocked, but takes the lock.
func (m *index[K, V]) publish(mu *sync.Mutex) map[K]*V {
	mu.Lock()
	defer mu.Unlock()
	return m.publishLocked()
}

// deleteLocked removes the matching entries, and returns their number. The new map is only as large as it needs to be.
func (m *index[K, V]) deleteLocked(match func(K, *V) bool) int {
	old := m.publishLocked()
	gone := map[K]bool{}
	for key, value := range old {
		if match(key, value) {
			gone[key] = true
		}
	}
	if len(gone) == 0 {
		return 0
	}

	next := make(map[K]*V, len(old)-len(gone))
	for key, value := range old {
		if !gone[key] {
			next[key] = value
		}
	}
	m.public.Store(&next)
	return len(gone)
}
