package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"sync"
	"time"
)

// maxWaiting bounds the requests that wait for checks of one cache.
const maxWaiting = 512

// ErrBusy means that too many secrets wait to be checked.
var ErrBusy = errors.New("too many concurrent credential checks")

// Results is a bounded two-generation cache for the results of slow credential checks.
// Concurrent checks of the same key run once. A key is a keyed hash of the secret and of
// everything it was checked against, so a changed credential needs no invalidation. It is safe
// for concurrent use, and a hit does not allocate.
type Results[V any] struct {
	secret [32]byte
	size   int
	life   time.Duration

	mu       sync.RWMutex
	young    map[VerdictKey]result[V]
	old      map[VerdictKey]result[V]
	inFlight map[VerdictKey]*flight[V]
	waiting  int
}

// VerdictKey identifies an entry, see Results.Key.
type VerdictKey [sha256.Size]byte

type result[V any] struct {
	value   V
	expires time.Time // zero means never
}

// flight is a running check.
type flight[V any] struct {
	done chan struct{}
	result[V]
	err error
}

// NewResults returns a cache of at most size entries that expire after life; 0 means never.
func NewResults[V any](size int, life time.Duration) *Results[V] {
	c := &Results[V]{}
	c.init(size, life)
	return c
}

func (c *Results[V]) init(size int, life time.Duration) {
	c.size, c.life = size, life
	c.young, c.inFlight = map[VerdictKey]result[V]{}, map[VerdictKey]*flight[V]{}
	_, _ = rand.Read(c.secret[:]) // never fails
}

// Key hashes parts with SHA-256 after a random prefix. Digests never leave the process, so
// HMAC is not needed.
func (c *Results[V]) Key(parts ...string) VerdictKey {
	var space [512]byte
	b := append(space[:0], c.secret[:]...)
	for _, part := range parts {
		b = binary.AppendUvarint(b, uint64(len(part)))
		b = append(b, part...)
	}
	return sha256.Sum256(b)
}

// Known returns a cached result.
func (c *Results[V]) Known(k VerdictKey) (value V, known bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.knownLocked(k)
}

func (c *Results[V]) knownLocked(k VerdictKey) (value V, known bool) {
	found, known := c.young[k]
	if !known {
		found, known = c.old[k]
	}
	if !known || !found.expires.IsZero() && !time.Now().Before(found.expires) {
		return value, false
	}
	return found.value, true
}

// Remember stores a result.
func (c *Results[V]) Remember(k VerdictKey, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rememberLocked(k, result[V]{value: value})
}

func (c *Results[V]) rememberLocked(k VerdictKey, r result[V]) {
	if len(c.young) >= c.size/2 {
		c.old, c.young = c.young, make(map[VerdictKey]result[V], c.size/2)
	}
	if c.life > 0 && r.expires.IsZero() {
		r.expires = time.Now().Add(c.life)
	}
	c.young[k] = r
}

// Find returns the cached result, or else that of check. Errors are not cached.
func (c *Results[V]) Find(k VerdictKey, check func() (V, error)) (V, error) {
	return c.FindUntil(k, func() (V, time.Time, error) {
		value, err := check()
		return value, time.Time{}, err
	})
}

// FindUntil is Find for results that have their own expiry; the zero time means the cache's.
func (c *Results[V]) FindUntil(k VerdictKey, check func() (V, time.Time, error)) (V, error) {
	if value, known := c.Known(k); known {
		return value, nil
	}
	c.mu.Lock()
	value, known := c.knownLocked(k)
	if known {
		c.mu.Unlock()
		return value, nil
	}
	if c.waiting >= maxWaiting {
		c.mu.Unlock()
		return value, ErrBusy
	}
	c.waiting++
	f := c.inFlight[k]
	mine := f == nil
	if mine {
		f = &flight[V]{done: make(chan struct{}), err: errors.New("the credential check panicked")}
		c.inFlight[k] = f
	}
	c.mu.Unlock()
	if !mine {
		<-f.done
		c.mu.Lock()
		c.waiting--
		c.mu.Unlock()
		return f.value, f.err
	}
	defer func() {
		c.mu.Lock()
		if f.err == nil {
			c.rememberLocked(k, f.result)
		}
		delete(c.inFlight, k)
		c.waiting--
		c.mu.Unlock()
		close(f.done)
	}()
	f.value, f.expires, f.err = check()
	return f.value, f.err
}
