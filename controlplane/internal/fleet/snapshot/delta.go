package snapshot

import (
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Reasons why a delta cannot be used.
var (
	errHistoryMismatch = errors.New("the position belongs to a different history")
	errDeltaTooLarge   = errors.New("the delta is too large")
)

// frameCache holds recently encoded deltas, oldest first. It has several because lagging nodes start
// from different positions.
type frameCache struct {
	list []cachedFrame
	size int
}

type cachedFrame struct {
	from store.Position
	form Form
	size int
	step *Step
}

const (
	maxCachedFrames   = 64
	maxFrameCacheSize = 16 << 20
)

func (f *frameCache) find(from, to store.Position, form Form) *Step {
	for i := len(f.list) - 1; i >= 0; i-- {
		if k := &f.list[i]; k.from.Revision == from.Revision && k.form == form && k.step.To == to && k.from == from {
			return k.step
		}
	}
	return nil
}

func (f *frameCache) add(from store.Position, form Form, step *Step) {
	size := 0
	for _, m := range step.Messages {
		size += len(m)
	}
	f.list = append(f.list, cachedFrame{from, form, size, step})
	f.size += size
	for len(f.list) > maxCachedFrames || (f.size > maxFrameCacheSize && len(f.list) > 1) {
		f.size -= f.list[0].size
		f.list[0] = cachedFrame{}
		f.list = f.list[1:]
	}
}

// buildDeltaStep returns the changes between two positions of this store.
func (s *Source) buildDeltaStep(from, to store.Position, form Form) (*Step, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if step := s.frames.find(from, to, form); step != nil {
		return step, nil
	}

	m := newMerger(from)
	var broken bool
	var entities int
	err := s.o.Store.ViewCached(func(tx store.Tx) (err error) {
		if entities, err = s.countEntities(tx); err != nil {
			return err
		}
		return tx.ChangeSets(from.Revision, func(c *store.ChangeSet) bool {
			if c.From != m.frame.To || c.Omitted { // an omitted change set must not be mistaken for an empty one
				broken = true
				return false
			}
			m.addSet(c)
			return c.To.Revision < to.Revision && !m.hasTooManyChanges(entities)
		})
	})

	switch {
	case err != nil:
		return nil, fmt.Errorf("read changes after revision %d: %w", from.Revision, err)
	case broken:
		return nil, errHistoryMismatch
	case m.frame.To == from:
		return &Step{Plan: UpToDate, To: from}, nil
	case m.isTooLarge(entities, form):
		return nil, errDeltaTooLarge
	}

	step, err := s.encode(&m.frame, m.size, form)
	if err != nil {
		return nil, err
	}
	s.frames.add(from, form, step)
	return step, nil
}

func (s *Source) countEntities(tx store.Tx) (n int, err error) {
	for _, kind := range s.o.Kinds {
		k, err := tx.Count(kind)
		if err != nil {
			return 0, err
		}
		n += k
	}
	return n, nil
}

// encode encodes a frame as one message, or as several chunks if it is large and the node supports
// multi-part deltas.
func (s *Source) encode(f *Frame, size int, form Form) (*Step, error) {
	step := &Step{Plan: Delta, To: f.To}
	if form&Parts == 0 || size <= s.o.ChunkSize {
		b, err := s.o.Encoder.Frame(f, form)
		if err != nil {
			return nil, fmt.Errorf("encode frame to revision %d: %w", f.To.Revision, err)
		}
		step.Messages = [][]byte{b}
		return step, nil
	}

	var parts []Part
	for rest := f.Changes; len(rest) > 0; {
		n := 0
		size := 0
		for n < len(rest) && size < s.o.ChunkSize {
			size += sizeOf(&rest[n])
			n++
		}
		part, err := s.o.Encoder.List(rest[:n], form)
		if err != nil {
			return nil, fmt.Errorf("encode delta to revision %d: %w", f.To.Revision, err)
		}
		parts = append(parts, part)
		rest = rest[n:]
	}

	for i := range parts {
		c := &Chunk{From: f.From, To: f.To, Index: i, Count: len(parts), Part: parts[i], Replaces: ReplacesAll}
		if i == 0 {
			c.Dropped = f.Dropped
		}
		b, err := s.o.Encoder.Chunk(c, form)
		if err != nil {
			return nil, fmt.Errorf("encode delta to revision %d: %w", f.To.Revision, err)
		}
		step.Messages = append(step.Messages, b)
		parts[i] = Part{}
	}
	return step, nil
}

type entityKey struct{ kind, id string }

// merger merges change sets. The last change of an entity wins, and takes the list index of the
// entity's first change.
type merger struct {
	frame   Frame
	indexOf map[entityKey]int
	size    int // bytes of changes in the frame
}

func newMerger(from store.Position) *merger {
	return &merger{frame: Frame{From: from, To: from}, indexOf: map[entityKey]int{}}
}

func (m *merger) addSet(c *store.ChangeSet) {
	for _, change := range c.Changes {
		m.add(change)
	}
	m.frame.To = c.To
	m.frame.At = c.At
}

func sizeOf(c *store.Change) int { return len(c.Body) + len(c.ID) + len(c.Kind) }

func (m *merger) add(c store.Change) {
	c.Body = append([]byte(nil), c.Body...)
	c.Before = nil
	key := entityKey{c.Kind, c.ID}
	if i, ok := m.indexOf[key]; ok {
		m.size += sizeOf(&c) - sizeOf(&m.frame.Changes[i])
		m.frame.Changes[i] = c
		return
	}
	m.size += sizeOf(&c)
	m.indexOf[key] = len(m.frame.Changes)
	m.frame.Changes = append(m.frame.Changes, c)
}

// isTooLarge reports whether a snapshot should be sent instead of the delta.
func (m *merger) isTooLarge(entities int, form Form) bool {
	return m.hasTooManyChanges(entities) || (form&Parts == 0 && m.size > maxFrameBytes)
}

// hasTooManyChanges is like isTooLarge but checks only the number of changes. That number never shrinks as
// change sets are added, so merging can stop early.
func (m *merger) hasTooManyChanges(entities int) bool {
	return len(m.frame.Changes) > max(minDeltaLimit, entities*3/10)
}
