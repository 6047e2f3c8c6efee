package mtlsauth

import (
	"context"
	"sync"
)

const (
	// maxRefreshesPerURL allows 5,000 refreshes a second from a responder that takes 50 ms. A server that
	// hangs leaves the rest of maxRefreshes to the others.
	maxRefreshesPerURL = 256
	maxRefreshes       = 1024
)

// refresher runs the background refreshes of a node. It has no queue: a refresh that finds no room is
// started by a later request.
type refresher struct {
	ctx     context.Context //nolint:containedctx // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	total int
	byURL map[string]int
}

func newRefresher() any {
	ctx, cancel := context.WithCancel(context.Background())
	return &refresher{ctx: ctx, cancel: cancel, byURL: map[string]int{}}
}

// start runs refresh in the background, and reports whether there was room for it. Half of the room is
// reserved for overdue refreshes.
func (r *refresher) start(address string, overdue bool, refresh func(context.Context)) bool {
	share := 2
	if overdue {
		share = 1
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	full := r.total >= maxRefreshes/share || r.byURL[address] >= maxRefreshesPerURL/share
	if full || r.ctx.Err() != nil {
		return false
	}

	r.total++
	r.byURL[address]++
	r.running.Go(func() {
		defer r.release(address)
		refresh(r.ctx)
	})
	return true
}

func (r *refresher) release(address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total--
	r.byURL[address]--
	if r.byURL[address] == 0 {
		delete(r.byURL, address)
	}
}

// Close cancels the refreshes and waits for them.
func (r *refresher) Close() error {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
	return nil
}
