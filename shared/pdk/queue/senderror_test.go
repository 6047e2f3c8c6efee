package queue_test

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

func TestSendErrors(t *testing.T) {
	for _, test := range []struct {
		name    string
		refusal queue.SendError
		// want holds the times of all sends of two batches, in seconds. Only the first send fails.
		want []float64
	}{
		{"backoff", queue.SendError{}, []float64{0, 1, 1}},
		{"permanent", queue.SendError{Permanent: true}, []float64{0, 0}},
		{"Retry-After beats max_retry_delay", queue.SendError{RetryAfter: 30 * time.Second}, []float64{0, 30, 30}},
		{"Retry-After past max_retry_time", queue.SendError{RetryAfter: 10 * time.Minute}, []float64{0, 600}},
		{"Retry-After with a permanent error", queue.SendError{Permanent: true, RetryAfter: 30 * time.Second}, []float64{0, 30}},
		{"Retry-After of years", queue.SendError{RetryAfter: 100_000 * time.Hour}, []float64{0, 3600}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []float64
			start := time.Now()
			test.refusal.Err = io.EOF
			q := queue.New(queue.Options{
				Config: queue.Config{MaxBatchSize: 1, MaxEntries: 10, ConcurrencyLimit: 1, InitialRetryDelay: 1, MaxRetryDelay: 5, MaxRetryTime: 60},
				Send: func(context.Context, []*queue.Entry) error {
					if got = append(got, time.Since(start).Seconds()); len(got) == 1 {
						return &test.refusal
					}
					return nil
				},
			})

			q.Put(queue.NewEntry())
			q.Put(queue.NewEntry())
			time.Sleep(2 * time.Hour)
			q.Close()
			if !slices.Equal(got, test.want) {
				t.Errorf("%s: got %v, want %v", test.name, got, test.want)
			}
		})
	}
}
