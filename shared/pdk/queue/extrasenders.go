package queue

import (
	"bytes"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/connlimit"
	"github.com/sluice-gateway/sluice/shared/retry"
)

// One sender keeps the order, but delivers only one batch per round trip. A queue with Options.Concurrent therefore
// adds senders while it has a backlog and its destination works. Each exits when it finds no full batch.
const (
	// MaxConcurrentSends bounds the calls of Options.Send that one queue makes at a time. A sink should be able to keep
	// as many connections.
	MaxConcurrentSends = maxSenders + maxExtraSenders/2

	// maxExtraSenders bounds the extra senders of all queues. One queue's half makes 10,000 calls a second of 50 ms each.
	maxExtraSenders = 1024
	// The process has one extra sender per bytesPerSender of its total limit, and per descriptorsPerSender.
	bytesPerSender       = 96 << 10
	descriptorsPerSender = 16

	// backlogDivisor makes a queue that is 1/backlogDivisor full a backlog.
	backlogDivisor = 4
	// drainTime is how soon the senders should clear a backlog.
	drainTime = time.Second
	// One round of sends may add firstGrowth senders, or growthFactor for each extra one if that is more.
	firstGrowth  = 16
	growthFactor = 2
	// maxFirstRound bounds the time in which a destination with one worker would serve those first senders. It is
	// below OTLP's timeout of 5 s, after which they would send their batches twice.
	maxFirstRound = 3 * time.Second
	// probationSends is how many sends must go well in a row after one that did not, before senders are added.
	probationSends = 8
	// A send is slow if it takes slowFactor times as long as the fastest, and at least minSlowSend. More senders would
	// then only wait at the destination, until they time out.
	slowFactor  = 4
	minSlowSend = 500 * time.Millisecond
	// A destination that extra senders have overwhelmed gets none for firstHoldOff. That doubles each time, up to maxHoldOff.
	firstHoldOff = time.Minute
	maxHoldOff   = time.Hour
	// After a refusal that extra senders may have caused, one sender tries again after firstProbe, and then doubles
	// the pause. Many destinations name a fixed Retry-After that is far longer than the window of their limit.
	firstProbe = time.Second
	maxProbe   = time.Minute
)

var descriptors = sync.OnceValue(connlimit.Descriptors)

// extraSenders is guarded by Queue.mu.
type extraSenders struct {
	running     int
	failing     int           // batches that have failed and are still being tried
	probation   int           // sends that must still go well before senders are added
	fastest     time.Duration // of the sends since the last one that began without extra senders
	pausedUntil time.Time
	holdOff     time.Duration // the last one
	lastExit    time.Time
}

func (e *extraSenders) isSlow(took time.Duration) bool {
	return took > max(slowFactor*e.fastest, minSlowSend)
}

// sendStart is the state of a queue when a send began.
type sendStart struct {
	time   time.Time
	pushed int64
	alone  bool // there were no extra senders
}

func (q *Queue) beginSend() sendStart {
	q.mu.Lock()
	defer q.mu.Unlock()
	return sendStart{time: time.Now(), pushed: q.pushed, alone: q.extra.running == 0}
}

// noteSuccess records that a batch was sent at its first try, and starts the senders that a backlog needs.
func (q *Queue) noteSuccess(start sendStart, batchLength int) (slow bool) {
	took := time.Since(start.time)
	q.lock()
	defer q.unlock()
	e := &q.extra

	if start.alone || took < e.fastest {
		e.fastest = took
	}
	if e.isSlow(took) {
		e.probation = max(e.probation, probationSends)
		return true
	}

	e.probation = max(e.probation-1, 0)
	healthy := e.failing == 0 && e.probation == 0 && !q.isPausedLocked()
	if !healthy || !q.hasBacklogLocked() {
		return false
	}

	timeAlone := took * time.Duration(q.n/batchLength+1)
	if q.closed.Load() && timeAlone < time.Until(q.flushEnd) {
		return false
	}

	// Little's law: in the time of one send, the senders must take what arrives, and their part of the backlog.
	arrived := float64(q.pushed - start.pushed)
	backlog := float64(q.n) * took.Seconds() / drainTime.Seconds()
	needed := int(math.Ceil((arrived + backlog) / float64(batchLength)))
	q.addSendersLocked(needed - q.permanentSenders - e.running)
	return false
}

func (q *Queue) addSendersLocked(wanted int) {
	e := &q.extra
	first := min(firstGrowth, max(int(maxFirstRound/max(e.fastest, time.Millisecond)), 1))
	for range min(wanted, max(first, growthFactor*e.running)) {
		if e.running >= total.unusedSenders() {
			return
		}
		e.running++
		e.probation = e.running // one round shows how the destination copes
		total.extraSenders.Add(1)
		q.senders.Go(q.runExtra)
	}
}

// hasBacklogLocked reports whether entries risk being dropped, at any of the limits or by Close.
func (q *Queue) hasBacklogLocked() bool {
	if q.closed.Load() {
		return q.n > 0
	}
	return q.n*backlogDivisor >= q.o.Config.MaxEntries || q.bytes*backlogDivisor >= min(q.maxBytes, total.roomFor(q))
}

func (q *Queue) isPausedLocked() bool { return time.Until(q.extra.pausedUntil) > 0 }

// runExtra sends batches until the backlog is gone, or one of them fails or is slow.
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
	q.extra.lastExit = time.Now()
	q.extra.probation = min(q.extra.probation, max(q.extra.running, probationSends))
	total.extraSenders.Add(-1)
	q.mu.Unlock()
	q.wakeSender() // it may have been waiting for the bytes in flight
}

func (q *Queue) keepExtraSender() bool {
	q.lock()
	defer q.unlock()

	hasWork := q.n >= q.o.Config.MaxBatchSize || q.hasBacklogLocked()
	withinShare := q.extra.running <= total.unusedSenders()+1
	return hasWork && withinShare && !q.isPausedLocked()
}

// noteFailure starts the probation. If the destination asks to slow down, or fails slowly, it also ends the extra senders.
func (q *Queue) noteFailure(err error, took time.Duration) (throttled bool) {
	var pause time.Duration
	if retry.ClassOf(err) == retry.Throttled {
		pause = retry.PauseAfter(err)
	}
	sendErr, isSendErr := errors.AsType[*SendError](err)
	if isSendErr {
		pause = max(pause, min(sendErr.RetryAfter, seconds(q.o.Config.MaxRetryTime)))
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	e := &q.extra
	e.probation = max(e.probation, probationSends)

	forbidden := isSendErr && sendErr.Forbidden && e.running > 0
	throttled = pause > 0 || forbidden
	overwhelmed := throttled || e.isSlow(took)
	if overwhelmed && e.running > 0 && !q.isPausedLocked() {
		if time.Since(e.pausedUntil) > maxHoldOff {
			e.holdOff = 0
		}
		e.holdOff = min(max(2*e.holdOff, firstHoldOff), maxHoldOff)
		pause += e.holdOff
	}

	if pause > time.Until(e.pausedUntil) {
		e.pausedUntil = time.Now().Add(pause)
	}
	return throttled
}

// hadExtraSenders reports whether extra senders run, or have just exited.
func (q *Queue) hadExtraSenders() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.extra.running > 0 || time.Since(q.extra.lastExit) < firstProbe
}

// probeAfter returns the error to act on, if extra senders may have caused err. try counts from 1.
func probeAfter(err error, try int) error {
	sendErr, ok := errors.AsType[*SendError](err)
	if !ok {
		return err
	}

	backoff := retry.Backoff{First: firstProbe, Max: maxProbe}
	pause := backoff.Delay(try - 1)
	switch {
	case sendErr.Forbidden:
		return &SendError{Err: err, RetryAfter: pause}
	case sendErr.RetryAfter > pause:
		return &SendError{Err: err, Permanent: sendErr.Permanent, RetryAfter: pause}
	}
	return err
}

// putBack queues copies of a batch's entries for the permanent senders, unless Close has given up.
func (q *Queue) putBack(batch []*Entry) bool {
	q.lock()
	defer q.unlock()
	if q.ctx.Err() != nil {
		return false
	}

	for _, e := range batch {
		q.appendLocked(&Entry{B: bytes.Clone(e.B)})
	}
	return true
}

func (q *Queue) addFailing(batches int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.extra.failing += batches
}

// unusedSenders returns how many more extra senders the process may have. A queue has at most as many as stay unused,
// so a slow destination cannot take them all.
func (t *processTotals) unusedSenders() int {
	allowed := min(maxExtraSenders, descriptors()/descriptorsPerSender)
	if limit := t.limit.Load(); limit > 0 {
		allowed = min(allowed, int(limit/bytesPerSender))
	}
	return allowed - int(t.extraSenders.Load())
}
