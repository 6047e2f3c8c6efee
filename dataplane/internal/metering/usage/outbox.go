package usage

import (
	"context"
	"crypto/rand"
	"fmt"
	"hash/maphash"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/atomicfile"
	"github.com/sluice-gateway/sluice/shared/percpu"
	"github.com/sluice-gateway/sluice/shared/retry"
)

const (
	// saveInterval, with the time that saving takes, bounds what a crash loses.
	saveInterval = 2 * time.Second
	sendInterval = 5 * time.Second
	minPause     = 2 * time.Second
	// sendSpread is the time over which a delivery's batches are spread, so that a control plane that shares
	// the node's CPUs does not store them all in one burst.
	sendSpread = 3 * time.Second
	// maxCounts bounds the counts of an Outbox.
	maxCounts = 1 << 20
	// partitions is the number of ranges of consumer IDs that get their own batches once there are many
	// counts. A batch then changes only a part of the ledger's pages.
	partitions  = 16
	batchSuffix = ".batch"
)

// Send returns nil once the control plane has stored a batch. It must not keep the batch.
type Send func(context.Context, *Batch) error

// Outbox queues a Meter's counts, with a file for each batch. A request never moves to another batch, so
// not even an outdated or copied file can count it twice.
type Outbox struct {
	meter *Meter
	dir   string
	log   hclog.Logger

	mu       sync.Mutex
	source   string
	sequence uint64
	queue    []*Batch
	tails    [partitions]*Batch // the batches that take new counts
	size     int                // counts in the queue
	index    map[uint64]place   // the counts of open batches, by the hash of their key
	seed     maphash.Seed
	spare    []entry
	files    fileWriter
	failing  bool // the last save failed
}

type place struct {
	batch *Batch
	index int
}

// OpenOutbox loads the batches that earlier processes left in dir. It logs and drops damaged ones.
func OpenOutbox(meter *Meter, dir string, log hclog.Logger) *Outbox {
	o := &Outbox{meter: meter, dir: dir, log: log, source: rand.Text(), seed: maphash.MakeSeed(), index: map[uint64]place{}}
	files, err := os.ReadDir(dir) // sorted, and so in the order of each source's sequence
	if err != nil && !os.IsNotExist(err) {
		log.Warn("usage counts could not be restored", "error", err)
	}

	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		if filepath.Ext(path) != batchSuffix { // a crash interrupted the write
			_ = os.Remove(path)
			continue
		}

		b := new(Batch)
		if err := readFile(path, b); err != nil {
			log.Warn("some usage counts could not be restored", "path", path, "error", err)
			_ = os.Remove(path)
			continue
		}

		o.queue = append(o.queue, b)
		o.size += b.len()
	}

	return o
}

// Run saves and delivers counts until ctx is done, and then saves them once more.
func (o *Outbox) Run(ctx context.Context, send Send) {
	var work sync.WaitGroup
	work.Go(func() { repeat(ctx, saveInterval, o.save) })
	repeat(ctx, sendInterval, func() {
		if err := o.deliver(ctx, send, sendSpread); err != nil {
			o.log.Debug("usage counts will be sent later", "error", err)
		}
	})
	work.Wait()
	o.save()
}

// Flush delivers the saved counts at once, up to the first failure. Call it only after Run has returned.
func (o *Outbox) Flush(ctx context.Context, send Send) error { return o.deliver(ctx, send, 0) }

// Undelivered returns the number of requests in the saved counts.
func (o *Outbox) Undelivered() (requests uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, b := range o.queue {
		for _, n := range b.Requests {
			requests += n
		}
	}
	return requests
}

// repeat calls fn at an interval, until ctx is done. It pauses even after a slow call, so that saving to a
// slow disk does not keep the lock from deliveries.
func repeat(ctx context.Context, interval time.Duration, fn func()) {
	pause := interval
	for retry.Sleep(ctx, pause) {
		began := time.Now()
		fn()
		pause = max(interval-time.Since(began), minPause)
	}
}

// save empties the meter, and writes the batches that have changed.
func (o *Outbox) save() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.meter.shards {
		o.spare = o.meter.shards[i].swap(o.spare)
		for j := range percpu.Paced(len(o.spare)) {
			o.addLocked(&o.spare[j])
		}
	}
	if lost := o.meter.lost.Swap(0); lost > 0 {
		o.log.Warn("too many usage counts are undelivered; requests were not counted", "requests", lost)
	}
	err := o.writeLocked()
	if err != nil && !o.failing {
		o.log.Warn("a restart would lose undelivered usage counts", "error", err)
	}
	o.failing = err != nil
}

func (o *Outbox) writeLocked() error {
	for i := range percpu.Paced(len(o.queue)) {
		b := o.queue[i]
		if !b.unsaved {
			continue
		}
		if err := o.files.write(o.path(b), b); err != nil {
			return err
		}
		b.unsaved = false
	}
	return nil
}

func (o *Outbox) path(b *Batch) string {
	return filepath.Join(o.dir, fmt.Sprintf("%s-%016x%s", b.Source, b.Sequence, batchSuffix))
}

func (o *Outbox) hash(key *ids, lastUsed int64) uint64 {
	return maphash.Bytes(o.seed, key[:]) + uint64(lastUsed/secondsPerDay)
}

func (o *Outbox) addLocked(e *entry) {
	var key ids
	if valid := e.parseIDs(&key); !valid {
		return
	}

	hash := o.hash(&key, e.lastUsed)
	at, ok := o.index[hash]
	switch {
	case ok && *at.batch.idsOf(at.index) == key: // the same IDs and hash imply the same day
	case o.size >= maxCounts:
		for _, n := range e.requests {
			o.meter.lost.Add(uint64(n))
		}
		return
	default:
		at.batch = o.tailLocked(&key)
		at.index = at.batch.appendCount(&key)
		o.index[hash] = at
		o.size++
	}

	at.batch.addTo(at.index, e)
}

// tailLocked returns an open batch that has room for a new count.
func (o *Outbox) tailLocked(key *ids) *Batch {
	partition := 0
	if o.size+len(o.spare) > 2*batchSize {
		partition = int(key[uuidSize]) * partitions / 256
	}
	if b := o.tails[partition]; b != nil && b.len() < batchSize {
		return b
	}
	o.sequence++
	b := newBatch(o.source, o.sequence)
	o.queue = append(o.queue, b)
	o.tails[partition] = b
	return b
}

// deliver sends the queued batches in order and evenly over the given time, up to the first failure.
func (o *Outbox) deliver(ctx context.Context, send Send, spread time.Duration) error {
	o.mu.Lock()
	batches := slices.Clone(o.queue)
	o.mu.Unlock()
	began := time.Now()
	for i, b := range batches {
		delay := spread * time.Duration(i) / time.Duration(max(len(batches), partitions))
		if !retry.Sleep(ctx, delay-time.Since(began)) {
			return ctx.Err()
		}
		o.seal(b)
		if err := send(ctx, b); err != nil {
			return err
		}
		o.dropFirst()
	}
	return nil
}

func (o *Outbox) seal(b *Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !b.open {
		return
	}
	b.open = false
	if i := slices.Index(o.tails[:], b); i >= 0 {
		o.tails[i] = nil
	}
	for i := range percpu.Paced(b.len()) {
		delete(o.index, o.hash(b.idsOf(i), b.LastUsed[i]))
	}
	if len(o.index) == 0 {
		o.index = map[uint64]place{} // free the memory that the map took during an outage
	}
}

func (o *Outbox) dropFirst() {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = atomicfile.Remove(o.path(o.queue[0])) // a file that stays is sent again, and ignored
	o.size -= o.queue[0].len()
	delivered.Put(o.queue[0])
	o.queue = slices.Delete(o.queue, 0, 1)
}
