package queue_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

func TestQueuesShareOneLimit(t *testing.T) {
	const limit, hungQueues = 4 << 20, 4
	for name, c := range map[string]struct{ size, batch, concurrency int }{
		"small entries":    {5000, 1, 1},
		"large batches":    {5000, 10_000, 1},
		"large entries":    {200_000, 1, 1},
		"concurrent sends": {200_000, 1, -1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				before, _ := queue.TotalBytes()
				queue.SetTotalLimit(before + limit)
				defer queue.SetTotalLimit(0)

				config := queue.Config{MaxEntries: 10_000, MaxBatchSize: c.batch, MaxCoalescingDelay: 1, ConcurrencyLimit: c.concurrency}
				healthy := queue.New(queue.Options{Config: config, Send: func(context.Context, []*queue.Entry) error { return nil }})
				all := []*queue.Queue{healthy}
				for range hungQueues {
					all = append(all, queue.New(queue.Options{Config: config, Send: func(ctx context.Context, _ []*queue.Entry) error {
						<-ctx.Done()
						return ctx.Err()
					}}))
				}

				count := int64(2 * limit / c.size)
				for i := range count {
					for _, q := range all {
						q.Put(&queue.Entry{B: make([]byte, c.size)})
					}
					if synctest.Wait(); c.batch > 1 && i%20 == 0 {
						time.Sleep(2 * time.Millisecond) // a sender sleeps briefly while it fills a batch
					}
				}

				for _, q := range all {
					q.Counts() // takes in the staged entries, which can drop entries of another queue
				}
				var held int64
				for _, q := range all[1:] {
					held += (count - q.Counts().Dropped) * int64(c.size)
				}
				if held < limit/2 || held > limit+limit/20 {
					t.Errorf("the hung queues hold %d bytes, and the limit is %d", held, limit)
				}

				for _, q := range all {
					q.Close()
				}
				if got := healthy.Counts(); got.Sent != count {
					t.Errorf("the healthy queue: %+v, want %d sent", got, count)
				}
				if after, _ := queue.TotalBytes(); after != before {
					t.Errorf("closed queues still count %d bytes", after-before)
				}
			})
		})
	}
}
