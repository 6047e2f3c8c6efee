package usage

import (
	"context"
	"errors"
	"maps"
	"sync"
	"syscall"
	"time"
)

// failureLife is how long a failure counts. A node repeats its batch sooner, unless it has gone elsewhere.
const failureLife = 20 * time.Second

// Failure is a batch that the ledger could not store.
type Failure struct {
	Err error
	// FirstDay is the earliest day of its counts.
	FirstDay Day
	at       time.Time
}

// Failures tracks the batches that a ledger fails to store. The zero value is ready for concurrent use.
type Failures struct {
	mu       sync.Mutex
	bySource map[string]*Failure
}

// Watch returns a Ledger whose Add updates f. It returns nil for nil.
func (f *Failures) Watch(l Ledger) Ledger {
	if l == nil {
		return nil
	}
	return watchedLedger{l, f}
}

// Earliest returns the current failure with the earliest day, or nil. f may be nil.
func (f *Failures) Earliest() (earliest *Failure) {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireLocked()
	for _, failure := range f.bySource {
		if earliest == nil || failure.FirstDay < earliest.FirstDay {
			earliest = failure
		}
	}
	return earliest
}

func (f *Failures) expireLocked() {
	maps.DeleteFunc(f.bySource, func(_ string, failure *Failure) bool { return time.Since(failure.at) > failureLife })
}

func (f *Failures) record(b Batch, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.bySource, b.Source)
		return
	}

	failure := &Failure{Err: err, FirstDay: Today(), at: time.Now()}
	for i := range b.Counts {
		failure.FirstDay = min(failure.FirstDay, DayOf(b.Counts[i].LastUsed))
	}
	if f.bySource == nil {
		f.bySource = map[string]*Failure{}
	}
	f.expireLocked()
	f.bySource[b.Source] = failure
}

type watchedLedger struct {
	Ledger
	failures *Failures
}

func (l watchedLedger) Add(ctx context.Context, b Batch) error {
	err := l.Ledger.Add(ctx, b)
	l.failures.record(b, err)
	return err
}

// sqlError is an error that PostgreSQL has sent.
type sqlError interface {
	error
	SQLState() string
}

// DescribeWriteError describes an error of Add for nodes and API clients, without paths or addresses.
func DescribeWriteError(err error) string {
	const text = "the ledger cannot be written"
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return text + ": " + errno.Error()
	}
	if refusal, ok := errors.AsType[sqlError](err); ok {
		return text + ": " + refusal.Error()
	}
	return text + "; see the control plane's log"
}
