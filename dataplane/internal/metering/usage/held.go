package usage

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

const (
	// collectTimeout is how long Collect waits. The control plane asks again while the node makes progress.
	collectTimeout = 5 * time.Second
	collectPoll    = 20 * time.Millisecond
)

// Selection is the counts that an export needs.
type Selection struct {
	// Workspace is zero for the default one.
	Workspace uuid.UUID `json:"workspace"`
	// From and To are the first and last UTC day, counted from the Unix epoch.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Through is that of an earlier Held, or 0. It leaves out later batches, so that a busy node comes to an end.
	Through uint64 `json:"through"`
}

// Held is what remains undelivered of a Selection.
type Held struct {
	Requests uint64 `json:"requests"`
	// Error is why nothing was delivered. It is "" if the delivery makes progress.
	Error string `json:"error,omitempty"`
	// Through is the sequence number of the last batch that the selection covers.
	Through uint64 `json:"through,omitempty"`
}

// Stuck describes a queue that holds more than the last few seconds.
type Stuck struct {
	Requests uint64 `json:"requests"`
	// FirstDay is the earliest UTC day of the requests, counted from the Unix epoch.
	FirstDay int64  `json:"first_day"`
	Error    string `json:"error"`
}

// Stuck returns nil unless the last delivery of Run has failed, or restored batches await the first. It takes no lock.
func (o *Outbox) Stuck() *Stuck { return o.stuck.Load() }

func (o *Outbox) markStuck(cause string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	first := int64(math.MaxInt64)
	for i := range o.paced(len(o.queue)) {
		for _, lastUsed := range o.queue[i].LastUsed {
			first = min(first, lastUsed)
		}
	}
	o.stuck.Store(&Stuck{Requests: o.Undelivered(), FirstDay: first / secondsPerDay, Error: cause})
}

// Collect hurries Run until the selected requests that have ended are delivered, for at most collectTimeout.
func (o *Outbox) Collect(ctx context.Context, s Selection) Held {
	o.collectors.Add(1)
	defer o.collectors.Add(-1)

	if s.Through == 0 {
		o.save()
	}
	batches, through := o.countSelected(s)
	queued := len(batches)

	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	for sum(batches) > 0 && ctx.Err() == nil {
		select {
		case o.hurry <- struct{}{}:
		default: // a delivery is in progress
		}
		retry.Sleep(ctx, collectPoll)
		o.removeDelivered(batches)
	}

	held := Held{Requests: sum(batches), Through: through}
	if held.Requests == 0 || len(batches) < queued {
		return held
	}
	held.Error = "the control plane has not responded"
	if stuck := o.Stuck(); stuck != nil {
		held.Error = stuck.Error
	}
	return held
}

// countSelected returns the selected requests of each batch that the selection covers, and its Through.
func (o *Outbox) countSelected(s Selection) (batches map[*Batch]uint64, through uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	through = o.sequence
	if s.Through != 0 {
		through = s.Through
	}

	batches = map[*Batch]uint64{}
	for i := range o.paced(len(o.queue)) {
		b := o.queue[i]
		isOwn := slices.Contains(o.sources[:], b.Source)
		if !isOwn || b.Sequence <= through {
			batches[b] = b.selected(&s)
		}
	}
	return batches, through
}

func (o *Outbox) removeDelivered(batches map[*Batch]uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(batches, func(b *Batch, _ uint64) bool { return !slices.Contains(o.queue, b) })
}

// selected returns the number of requests in the selection's workspace and days.
func (b *Batch) selected(s *Selection) (requests uint64) {
	for i, lastUsed := range b.LastUsed {
		day := lastUsed / secondsPerDay
		if day < s.From || day > s.To || uuid.UUID(b.idsOf(i)[:uuidSize]) != s.Workspace {
			continue
		}
		for _, n := range b.Requests[i*classes:][:classes] {
			requests += n
		}
	}
	return requests
}

func sum(batches map[*Batch]uint64) (requests uint64) {
	for _, n := range batches {
		requests += n
	}
	return requests
}
