package admin

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// loads are the running requests to POST /config. One can take minutes, so a shutdown cancels
// them instead of waiting.
type loads struct {
	mu      sync.Mutex
	running map[*call]context.CancelFunc
	stopped bool
}

var errShuttingDown = refuse(http.StatusServiceUnavailable, "the control plane is shutting down")

// StopLoads cancels every running and future POST /config.
func (a *API) StopLoads() {
	a.loads.mu.Lock()
	defer a.loads.mu.Unlock()
	a.loads.stopped = true
	for c, cancel := range a.loads.running {
		cancel()
		_ = http.NewResponseController(c.w).SetReadDeadline(time.Now()) // ends a stalled upload
	}
}

// stoppable runs a handler until it returns or StopLoads is called.
func (l *loads) stoppable(handle handler) handler {
	return func(c *call) (_ answer, err error) {
		if !l.start(c) {
			return answer{}, errShuttingDown
		}
		defer func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			delete(l.running, c)
			if err != nil && l.stopped {
				err = errShuttingDown
			}
		}()
		return handle(c)
	}
}

func (l *loads) start(c *call) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return false
	}
	if l.running == nil {
		l.running = map[*call]context.CancelFunc{}
	}
	// A large response is streamed after the handler returns, so the context ends with the request.
	c.ctx, l.running[c] = context.WithCancel(c.ctx)
	return true
}
