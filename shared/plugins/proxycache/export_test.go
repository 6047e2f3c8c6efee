package proxycache

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Config is exported for the tests.
type Config = config

// Memory exposes the memory store to the tests.
type Memory struct{ m *memory }

// NewMemory returns a store of limit bytes.
func NewMemory(limit int64) Memory { return Memory{newMemory(limit)} }

// Put stores body under key n.
func (m Memory) Put(n int, body []byte, expires time.Time) {
	_ = m.m.save(nil, &entry{cacheAddress: cacheAddress{key: numberedKey(n), id: numberedKey(n)}, body: body, expires: expires})
}

// Has reports whether key n is stored.
func (m Memory) Has(n int, now time.Time) bool {
	e, _ := m.m.load(&pdk.Exchange{Start: now}, cacheAddress{key: numberedKey(n), id: numberedKey(n)}, key{})
	return e != nil
}

// Remove removes key n.
func (m Memory) Remove(n int) bool {
	ok, _ := m.m.evict(context.Background(), &entrySelector{Key: HexKey(n), key: numberedKey(n)})
	return ok
}

// Sweep removes expired entries.
func (m Memory) Sweep(now time.Time) { m.m.sweep(now) }

// Purge removes all entries.
func (m Memory) Purge() { _, _ = m.m.evict(context.Background(), &entrySelector{}) }

// Used returns the bytes in use, the number of entries and the length of the LRU lists.
func (m Memory) Used() (bytes int64, entries, links int) {
	for i := range m.m.shards {
		s := &m.m.shards[i]
		entries += len(s.entries)
		for t := range s.lists {
			head := &s.lists[t].head
			for e := head.older; e != head; e = e.older {
				links++
			}
		}
	}
	return m.m.used.Load(), entries, links
}

func numberedKey(n int) (k key) {
	k[0], k[1], k[2] = byte(n), byte(n>>8), byte(n>>16)
	return k
}

// HexKey returns key n in hexadecimal.
func HexKey(n int) string { k := numberedKey(n); return hex.EncodeToString(k[:]) }

// Parse parses a Cache-Control value, for the fuzz test.
func Parse(value string) any {
	var h pdk.Header
	h.Add("Cache-Control", value)
	return parseDirectives(&h)
}

// Answer is exported for tests.
type Answer = storedResponse

// MemoryOnly is exported for tests.
var MemoryOnly = memoryOnly
