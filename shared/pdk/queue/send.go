package queue

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

// Refusal is an error of Options.Send that tells the queue whether and when to retry.
type Refusal struct {
	Err error
	// Permanent drops the batch at once, so that it does not hold up those behind it.
	Permanent bool
	// RetryAfter is the least time before the next attempt; 0 leaves it to the backoff.
	RetryAfter time.Duration
}

func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.Err }

// run takes batches and sends them until the queue is closed and empty.
func (q *Queue) run() {
	batch := make([]*Entry, 0, min(q.o.Config.MaxBatchSize, 64))
	for {
		batch = q.collect(batch[:0])
		if len(batch) == 0 {
			if q.rest() {
				continue
			}
			return
		}
		q.deliver(batch)
		for i, e := range batch {
			e.Free()
			batch[i] = nil
		}
		if cap(batch) > 1024 {
			batch = nil
		}
	}
}

// rest waits for entries. It reports false when there is nothing left to do.
func (q *Queue) rest() bool {
	select {
	case <-q.wake:
		return true
	case <-q.closing:
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.n > 0 && q.ctx.Err() == nil
	}
}

// brief is up to which delay a batch fills while its sender sleeps: to be woken by each
// entry would cost more than the batch saves.
const brief = 5 * time.Millisecond

// collect takes up to a whole batch, and waits for it to fill for no longer than the
// coalescing delay.
func (q *Queue) collect(batch []*Entry) []*Entry {
	size := q.o.Config.MaxBatchSize
	batch = q.take(batch, size)
	if len(batch) == 0 || len(batch) == size {
		return batch
	}
	delay := seconds(q.o.Config.MaxCoalescingDelay)
	by := time.Now().Add(delay)
	if delay > 0 && delay <= brief {
		q.linger(delay)
		return q.take(batch, size)
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for len(batch) < size && time.Until(by) >= tooSoon {
		select {
		case <-q.wake:
			if batch = q.take(batch, size); len(batch) < size && q.stages != nil {
				q.linger(time.Millisecond) // cheaper than being woken by each entry, and a large queue has the room
			}
		case <-timer.C:
		case <-q.closing:
			return q.take(batch, size)
		}
	}
	return batch
}

// linger lets entries accumulate, unless the queue is closing.
func (q *Queue) linger(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-q.closing:
	}
}

// take moves entries into the batch until that has size. A sender that leaves some wakes
// the next one.
func (q *Queue) take(batch []*Entry, size int) []*Entry {
	q.lock()
	for len(batch) < size && q.n > 0 {
		batch = append(batch, q.takeLocked())
	}
	left := q.n > 0
	q.unlock()
	if left {
		select {
		case q.wake <- struct{}{}:
		default:
		}
	}
	return batch
}

// deliver sends a batch, again after growing delays when it fails.
func (q *Queue) deliver(batch []*Entry) {
	c := &q.o.Config
	began := time.Now()
	delay := seconds(c.InitialRetryDelay)
	for try := 1; ; try++ {
		err := q.send(batch)
		if err == nil {
			q.sent.Add(int64(len(batch)))
			q.resumed()
			return
		}
		if try == 1 {
			q.log.Warn("failed to send entries", "entries", len(batch), "error", err)
		}
		if !q.backOff(err, min(delay, seconds(c.MaxRetryDelay)), seconds(c.MaxRetryTime)-time.Since(began)) {
			q.lost.Add(int64(len(batch)))
			q.log.Error("entries were lost", "entries", len(batch), "tries", try, "error", err)
			return
		}
		delay = min(2*delay, seconds(c.MaxRetryDelay))
	}
}

// backOff waits before the next attempt and reports whether to make it. left is what remains of
// max_retry_time.
func (q *Queue) backOff(err error, delay, left time.Duration) bool {
	refusal, refused := errors.AsType[*Refusal](err)
	switch {
	case left < 0 || q.ctx.Err() != nil || refused && refusal.Permanent:
		return false
	case !refused:
		return q.pause(delay)
	case refusal.RetryAfter > left:
		q.pause(left) // the batch expires, and the next one must not follow at once
		return false
	}
	return q.pause(max(delay, refusal.RetryAfter))
}

// send calls Send; a panic there costs the batch, not the queue.
func (q *Queue) send(batch []*Entry) (err error) {
	defer func() {
		if r := recover(); r != nil {
			q.log.Error("sending panicked", "panic", r, "stack", string(debug.Stack()))
			err = fmt.Errorf("sending panicked: %v", r)
		}
	}()
	return q.o.Send(q.ctx, batch)
}

// pause waits, and reports false when the queue's time is over.
func (q *Queue) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-q.ctx.Done():
		return false
	}
}

// resumed forgets that the queue was full.
func (q *Queue) resumed() {
	q.mu.Lock()
	was := q.full
	q.full = false
	q.mu.Unlock()
	if was {
		q.log.Info("queue resumed processing", "dropped", q.dropped.Load())
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
