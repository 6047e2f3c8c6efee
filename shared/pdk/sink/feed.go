package sink

import (
	"context"
	"io"
	"sync"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

// Feed pairs a queue with its sink so that they are closed together. Plugins keep it in the node's
// shared state across config changes.
type Feed struct {
	*queue.Queue
	sink io.Closer
}

// NewFeed starts a queue and returns it paired with sink.
func NewFeed(o queue.Options, sink io.Closer) *Feed { return &Feed{queue.New(o), sink} }

// Close flushes the queue and closes the sink.
func (f *Feed) Close() error {
	f.Queue.Close()
	return f.sink.Close()
}

// SetRetired passes [retry.Health.SetRetired] on to a sink that has such a method. The node calls it.
func (f *Feed) SetRetired(retired bool) {
	if s, ok := f.sink.(interface{ SetRetired(bool) }); ok {
		s.SetRetired(retired)
	}
}

// Joined returns a queue.Options.Send function that sends a batch as one body: prefix, the entries
// joined by separator, and suffix.
func Joined(prefix, separator, suffix string, send func(ctx context.Context, body []byte) error) func(ctx context.Context, batch []*queue.Entry) error {
	return func(ctx context.Context, batch []*queue.Entry) error {
		n := len(prefix) + len(suffix)
		for _, e := range batch {
			n += len(e.B) + len(separator)
		}
		body := append(make([]byte, 0, n), prefix...)
		for i, e := range batch {
			if i > 0 {
				body = append(body, separator...)
			}
			body = append(body, e.B...)
		}
		return send(ctx, append(body, suffix...))
	}
}

// maxPooledBodyBytes is the largest buffer that Concatenated reuses, in bytes.
const maxPooledBodyBytes = 1 << 20

var bodyPool = sync.Pool{New: func() any { return new([]byte) }}

// Concatenated is like [Joined] without separators, but reuses its buffers. write must therefore not
// keep body after it returns.
func Concatenated(write func(ctx context.Context, body []byte) error) func(ctx context.Context, batch []*queue.Entry) error {
	return func(ctx context.Context, batch []*queue.Entry) error {
		body := bodyPool.Get().(*[]byte)
		*body = (*body)[:0]
		for _, e := range batch {
			*body = append(*body, e.B...)
		}
		if cap(*body) <= maxPooledBodyBytes {
			defer bodyPool.Put(body)
		}
		return write(ctx, *body)
	}
}

// The length of a queue without settings is the byte limit of all queues divided by limitBytesPerEntry, clamped
// between minQueueEntries and maxQueueEntries.
const (
	limitBytesPerEntry = 4 << 10
	minQueueEntries    = 10_000
	maxQueueEntries    = 1_000_000
)

// BestEffortQueueConfig returns the queue config for plugins without queue settings. Entries are sent
// immediately, or within 2 ms if batch is above 1, and are dropped if delivery fails. The queue's length follows the node's memory.
func BestEffortQueueConfig(batch int) queue.Config {
	_, limit := queue.TotalBytes()
	entries := min(max(limit/limitBytesPerEntry, minQueueEntries), maxQueueEntries)

	c := queue.Config{MaxBatchSize: batch, MaxEntries: int(entries), MaxRetryTime: -1, ConcurrencyLimit: 1}
	if batch > 1 {
		c.MaxCoalescingDelay = 0.002
	}
	return c
}

// RetryingQueueConfig is like [BestEffortQueueConfig], but retries a failed batch for ResendTime, at least once a second.
// Use it for a connection, so that a restart of the collector loses nothing.
func RetryingQueueConfig(batch int) queue.Config {
	c := BestEffortQueueConfig(batch)
	c.MaxRetryTime = ResendTime.Seconds()
	c.InitialRetryDelay = 0.01
	c.MaxRetryDelay = 1
	return c
}
