package queue_test

import (
	"context"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

// Entries that are put sequentially from different processors are delivered in order. With a blocked
// sink, the queue stays within its limit and accounts for every entry.
func TestStagedEntriesKeepOrderAndBound(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	const limit, writers, each = 10_000, 8, 2001
	last, release := 0, make(chan struct{})
	q := queue.New(queue.Options{Config: queue.Config{MaxEntries: limit}, Send: func(_ context.Context, batch []*queue.Entry) error {
		<-release
		n, _ := strconv.Atoi(string(batch[0].B))
		if n <= last {
			t.Errorf("entry %d came after %d", n, last)
		}
		last = n
		return nil
	}})

	var (
		turn sync.Mutex
		work sync.WaitGroup
		next int64
	)
	for range writers {
		work.Go(func() {
			for range each {
				turn.Lock()
				next++
				q.Put(&queue.Entry{B: strconv.AppendInt(nil, next, 10)})
				turn.Unlock()
			}
		})
	}
	work.Wait()
	if c := q.Counts(); c.Waiting > limit {
		t.Errorf("%d entries wait", c.Waiting)
	}

	close(release)
	q.Close()
	q.Put(queue.NewEntry())
	if c := q.Counts(); last != writers*each || c.Sent < limit || c.Sent+c.Dropped != next+1 || c.Waiting != 0 {
		t.Errorf("last entry %d, counts %+v", last, c)
	}
}
