package traffic

import (
	"cmp"
	"slices"
	"time"
)

// Each calls fn for every cell in the whole seconds of [from, to). The cell is valid only during the
// call. Each returns how much of that period the store covers.
func (s *Store) Each(from, to time.Time, fn func(node string, c *Cell)) time.Duration {
	parts, keys, covered := s.bucketsIn(from, to)

	var c Cell
	for _, p := range parts {
		eachCell(p.cells, func(key uint32, body []byte) {
			decodeCell(body, &c)
			c.Key = keys[key].Key
			fn(keys[key].node, &c)
		})
	}
	return covered
}

// Reader takes the cells of one series, with the start of each one's second or minute.
type Reader interface {
	Read(start time.Time, c *Cell)
}

// EachOf is like Each, but passes each cell to the reader of its series, the oldest first. It calls readerOf once for each
// node that has cells of a series, and skips the series if that returns nil.
func (s *Store) EachOf(from, to time.Time, readerOf func(Key) Reader) {
	parts, keys, _ := s.bucketsIn(from, to)
	slices.SortFunc(parts, func(a, b bucketData) int { return cmp.Compare(a.start, b.start) })

	readers := make([]Reader, len(keys))
	asked := make([]bool, len(keys))
	var c Cell
	for _, p := range parts {
		start := time.Unix(p.start, 0)
		eachCell(p.cells, func(key uint32, body []byte) {
			if !asked[key] {
				asked[key] = true
				readers[key] = readerOf(keys[key].Key)
			}
			if readers[key] == nil {
				return
			}

			decodeCell(body, &c)
			c.Key = keys[key].Key
			readers[key].Read(start, &c)
		})
	}
}

// bucketsIn returns the data for Each. Buckets are append-only, so they can be read without the lock.
func (s *Store) bucketsIn(from, to time.Time) (parts []bucketData, keys []nodeKey, covered time.Duration) {
	first := from.Add(time.Second - 1).Unix()
	end := to.Unix()

	s.mu.Lock()
	defer s.mu.Unlock()
	for minute, c := range s.minutes {
		if minute*60 >= first && minute*60+60 <= end {
			parts = append(parts, bucketData{minute * 60, c.cells})
		}
	}
	for second, c := range s.seconds {
		if second >= first && second < end {
			parts = append(parts, bucketData{second, c.cells})
		}
	}

	seconds := max(0, end-max(first, s.since, s.droppedBefore))
	return parts, slices.Clip(s.keys), time.Duration(seconds) * time.Second
}

// longSliceDuration is the length of the intervals reported by a node with many busy routes.
const longSliceDuration = 5 * time.Second

// Resolution returns the length of the intervals that nodes currently report.
func (s *Store) Resolution() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.o.Now().Sub(s.lastLongSlice) < time.Minute {
		return longSliceDuration
	}
	return time.Second
}
