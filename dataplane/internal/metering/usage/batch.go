package usage

import (
	"slices"
	"sync"
	"uuid"
)

const (
	batchSize = 4096
	uuidSize  = 16
	idsSize   = 3 * uuidSize
)

// ids holds the UUIDs of a workspace, a consumer and a credential. Zero is the default workspace, or no credential.
type ids [idsSize]byte

// parseIDs converts the entry's IDs to binary. It reports false if the consumer or workspace ID is not a UUID, as when a plugin made up the consumer.
func (e *entry) parseIDs(into *ids) bool {
	var consumer, credential uuid.UUID
	if err := consumer.UnmarshalText(e.consumer[:]); err != nil {
		return false
	}
	copy(into[uuidSize:], consumer[:])
	if err := credential.UnmarshalText(e.credential[:]); err == nil {
		copy(into[2*uuidSize:], credential[:])
	}
	if e.workspace == "" {
		return true
	}
	workspace, err := uuid.Parse(e.workspace)
	copy(into[:], workspace[:])
	return err == nil
}

// Batch is the unit of delivery. Source and Sequence are its idempotency key. Its counts each hold the
// requests of one consumer with one credential on one UTC day.
type Batch struct {
	Source   string
	Sequence uint64
	// IDs, LastUsed and Requests are columns, as in the stream's UsageBatch.
	IDs      []byte
	LastUsed []int64
	Requests []uint64

	open    bool // it has never been sent, so it may still change
	unsaved bool
}

// delivered pools delivered batches, so that their columns are reused. Requests allocate almost nothing, so new
// columns would cause much of a node's garbage collection.
var delivered = sync.Pool{New: func() any { return new(Batch) }}

func newBatch(source string, sequence uint64) *Batch {
	old, _ := delivered.Get().(*Batch)
	return &Batch{Source: source, Sequence: sequence, IDs: old.IDs[:0], LastUsed: old.LastUsed[:0], Requests: old.Requests[:0], open: true}
}

func (b *Batch) len() int { return len(b.LastUsed) }

// total returns the number of requests.
func (b *Batch) total() (requests uint64) {
	for _, n := range b.Requests {
		requests += n
	}
	return requests
}

func (b *Batch) idsOf(i int) *ids { return (*ids)(b.IDs[i*idsSize:]) }

// appendCount appends an empty count, and returns its index.
func (b *Batch) appendCount(key *ids) int {
	if b.len() == batchSize/64 { // growing step by step would allocate several times the final size
		rest := batchSize - b.len()
		b.IDs = slices.Grow(b.IDs, rest*idsSize)
		b.LastUsed = slices.Grow(b.LastUsed, rest)
		b.Requests = slices.Grow(b.Requests, rest*classes)
	}
	b.IDs = append(b.IDs, key[:]...)
	b.LastUsed = append(b.LastUsed, 0)
	b.Requests = append(b.Requests, make([]uint64, classes)...)
	return b.len() - 1
}

// addTo adds an entry to the count at index i.
func (b *Batch) addTo(i int, e *entry) {
	b.LastUsed[i] = max(b.LastUsed[i], e.lastUsed)
	for class, n := range e.requests {
		b.Requests[i*classes+class] += uint64(n)
	}
	b.unsaved = true
}
