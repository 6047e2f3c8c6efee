package store

import (
	"context"
	"errors"
	"sync"
)

var errAbandoned = errors.New("update was abandoned by another writer")

// Request is one call of Update, and its result.
type Request struct {
	Ctx  context.Context //nolint:containedctx // lives as long as the call that made it
	Info Info
	Fn   func(WriteTx) error

	Position Position
	Err      error
	Panicked any
	done     bool
}

// Queue implements group commit for a backend: writers that wait together share one commit.
// The zero value is ready to use.
type Queue struct {
	mu      sync.Mutex
	waiting []*Request
}

// Do queues r and returns its result. The first writer to acquire lock calls commit with all waiting
// requests.
func (q *Queue) Do(r *Request, lock sync.Locker, commit func([]*Request) error) (Position, error) {
	q.mu.Lock()
	q.waiting = append(q.waiting, r)
	q.mu.Unlock()

	lock.Lock()
	defer lock.Unlock()
	if !r.done {
		q.mu.Lock()
		batch := q.waiting
		q.waiting = nil
		q.mu.Unlock()
		err := commit(batch)
		Finish(batch, err)
	}
	switch {
	case r.Panicked != nil:
		panic(r.Panicked)
	case !r.done: // an update function in r's batch called runtime.Goexit
		return Position{}, errAbandoned
	}
	return r.Position, r.Err
}

// Finish completes a batch. A non-nil err becomes the result of each request that has no error of its
// own.
func Finish(batch []*Request, err error) {
	for _, r := range batch {
		r.done = true
		if err != nil && r.Err == nil {
			r.Position = Position{}
			r.Err = err
		}
	}
}
