package queue

import (
	"math"
	"time"
)

// One sender keeps the order, but delivers only one batch per round trip. A queue with Options.Concurrent therefore
// adds senders while it has a backlog and its sends succeed. Each exits when it finds no full batch, or when its send
// fails or is slow.
const (
	// sendersPerSuccess bounds the growth, so that the senders at most triple in a round trip.
	sendersPerSuccess = 2
	// A send is slow if it takes slowFactor times as long as the fastest, and at least minSlowSend. More senders would
	// then only wait at the destination, until they time out.
	slowFactor  = 3
	minSlowSend = 500 * time.Millisecond
	// A destination that throttles extra senders gets none for firstHoldOff. That doubles each time, up to maxPause.
	firstHoldOff = time.Minute
)

// extraSenders is guarded by Queue.mu.
type extraSenders struct {
	running int
	// fastest is the shortest send since the last one that ran without extra senders.
	fastest time.Duration
	// The queue has no extra senders before heldUntil. holdOff is the length of the last hold for throttling.
	heldUntil time.Time
	holdOff   time.Duration
}

func (e *extraSenders) slowAfter() time.Duration { return max(slowFactor*e.fastest, minSlowSend) }

func (e *extraSenders) isHeld() bool { return time.Now().Before(e.heldUntil) }

// holdForThrottling ends the extra senders. The hold is counted from the end of the destination's own pause.
func (e *extraSenders) holdForThrottling(pause time.Duration) {
	if e.isHeld() {
		return
	}
	if time.Since(e.heldUntil) > maxPause {
		e.holdOff = 0
	}

	e.holdOff = min(max(2*e.holdOff, firstHoldOff), maxPause)
	e.heldUntil = time.Now().Add(pause + e.holdOff)
}

// addSenders starts the senders that a backlog needs, after a batch was sent at its first try. It reports whether
// that send was slow.
func (q *Queue) addSenders(a attempt, batchLength int) (slow bool) {
	q.lock()
	defer q.unlock()
	e := &q.extra

	slow = a.took > e.slowAfter()
	if !a.crowded || a.took < e.fastest {
		e.fastest = a.took
	}
	if slow && a.crowded && e.running <= 1 && !e.isHeld() {
		e.heldUntil = time.Now().Add(minSlowSend) // a longer hold would leave a saturated destination idle
	}
	if slow || e.isHeld() || !q.hasBacklogLocked() {
		return slow
	}

	needed := min(q.neededSendersLocked(a, batchLength), q.o.Config.MaxSenders)
	for range min(needed-q.permanentSenders-e.running, sendersPerSuccess) {
		if e.running >= total.unusedSenders() {
			break
		}
		e.running++
		total.extraSenders.Add(1)
		q.senders.Go(q.runExtra)
	}
	return false
}

// neededSendersLocked applies Little's law: in the time of one send, the senders must take what arrives, and their
// part of the backlog. They should clear that in a second, and well before Close gives up.
func (q *Queue) neededSendersLocked(a attempt, batchLength int) int {
	drainTime := time.Second
	if q.closed.Load() {
		left := time.Until(q.flushEnd)
		if timeAlone := a.took * time.Duration(q.n/batchLength+1); timeAlone < left {
			return 1
		}
		drainTime = min(drainTime, max(left/4, time.Millisecond))
	}

	entries := float64(q.pushed-a.pushed) + float64(q.n)*a.took.Seconds()/drainTime.Seconds()
	return int(math.Ceil(entries / float64(batchLength)))
}

// hasBacklogLocked reports whether the queue is a quarter full, or has entries left at Close.
func (q *Queue) hasBacklogLocked() bool {
	if q.closed.Load() {
		return q.n > 0
	}
	return q.exceedsLocked(4)
}

// exceedsLocked reports whether the queue has reached 1/divisor of any of its limits.
func (q *Queue) exceedsLocked(divisor int) bool {
	return q.n*divisor >= q.o.Config.MaxEntries || q.bytes*int64(divisor) >= min(q.maxBytes, total.roomFor(q))
}

func (q *Queue) runExtra() {
	var batch []*Entry
	for q.keepExtraSender() {
		batch, _ = q.fillBatch(batch[:0], q.o.Config.MaxBatchSize)
		if len(batch) == 0 {
			break
		}
		if troubled := q.deliver(batch, true); troubled {
			break
		}
	}

	q.mu.Lock()
	q.extra.running--
	total.extraSenders.Add(-1)
	q.mu.Unlock()
	q.wakeSender() // it may have been waiting for the bytes in flight
}

func (q *Queue) keepExtraSender() bool {
	q.lock()
	defer q.unlock()

	hasWork := q.n >= q.o.Config.MaxBatchSize || q.hasBacklogLocked()
	withinShare := q.extra.running <= total.unusedSenders()+1
	return hasWork && withinShare && !q.extra.isHeld()
}
