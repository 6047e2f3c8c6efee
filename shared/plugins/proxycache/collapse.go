package proxycache

import (
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// collapseTimeout bounds how long a request waits for another's response.
	collapseTimeout = 5 * time.Second
	// passTime is how long requests do not wait for each other after a response that could
	// not be stored.
	passTime = 10 * time.Second
	// maxPassing bounds what is known of that.
	maxPassing = 4096
)

// flights are the responses that are on their way to the memory: of several requests that
// miss the same response at the same time, one asks the upstream. It is safe for
// concurrent use.
type flights struct {
	mu      sync.Mutex
	flying  map[key]*flight
	passing map[key]time.Time
}

// flight is one response on its way. done is closed when it is stored, or will not be.
type flight struct {
	key  key
	done chan struct{}
}

func newFlights() *flights {
	return &flights{flying: map[key]*flight{}, passing: map[key]time.Time{}}
}

// board returns a new flight, or the one to wait for. Both are nil when nobody is to wait.
func (f *flights) board(k *key, now time.Time) (own, other *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if until, ok := f.passing[*k]; ok {
		if now.Before(until) {
			return nil, nil
		}
		delete(f.passing, *k)
	}
	if other = f.flying[*k]; other != nil {
		return nil, other
	}
	own = &flight{key: *k, done: make(chan struct{})}
	f.flying[*k] = own
	return own, nil
}

// land ends a flight. stored tells whether waiting was worth it.
func (f *flights) land(own *flight, stored bool, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.flying[own.key] != own {
		return
	}
	delete(f.flying, own.key)
	close(own.done)
	if stored {
		return
	}
	if len(f.passing) >= maxPassing {
		clear(f.passing)
	}
	f.passing[own.key] = now.Add(passTime)
}

// wait waits for another's response.
func (f *flight) wait() {
	timer := time.NewTimer(collapseTimeout)
	defer timer.Stop()
	select {
	case <-f.done:
	case <-timer.C:
	}
}

// collapse has a request that misses a response wait for another that has asked for it
// already. It returns the response if it is there then, else the flight that the request
// is on, nil for none.
func (p *plugin) collapse(x *pdk.Exchange, a address, d *directives) (*entry, *flight) {
	own, other := p.flights.board(&a.id, x.Start)
	if other == nil {
		return nil, own
	}
	other.wait()
	e, err := p.store.load(a, x.Start)
	p.report(err)
	if e = e.pick(&x.Request.Header, x.Start); e != nil && p.fresh(e, d, x) {
		return e, nil
	}
	return nil, nil
}
