package rpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

// liveness tracks when a node's last message arrived, and when the current send to it started (0 if
// none). Both times are nanoseconds since the start field, on the monotonic clock.
type liveness struct {
	start                     time.Time
	lastReceived, sendStarted atomic.Int64
	closeReason               atomic.Pointer[string] // why the watchdog closed the connection
	session                   atomic.Pointer[hub.Session]
	endedAt                   time.Time // when check first saw that the session had ended
}

// goodbyeTimeout is how long a node may take to read its goodbye.
const goodbyeTimeout = 2 * time.Second

// nanosSinceStart converts a time to nanoseconds since v.start. The result is never 0.
func (v *liveness) nanosSinceStart(now time.Time) int64 { return max(1, int64(now.Sub(v.start))) }

// check returns the reason to close the node's connection, or "" if there is none.
func (v *liveness) check(now time.Time) string {
	at := v.nanosSinceStart(now)
	if time.Duration(at-v.lastReceived.Load()) > heartbeatTimeout {
		return "no heartbeat"
	}
	if since := v.sendStarted.Load(); since != 0 && time.Duration(at-since) > sendTimeout {
		return "the node is not reading its stream"
	}
	if s := v.session.Load(); s != nil && s.Ended() {
		if v.endedAt.IsZero() {
			v.endedAt = now
		}
		if now.Sub(v.endedAt) > goodbyeTimeout {
			return "the session has ended"
		}
	}
	return ""
}

// watchdog closes the connections of nodes that have stopped sending or reading. One goroutine checks
// all of them, since a sender that is blocked on its node cannot check for itself.
type watchdog struct {
	mu    sync.Mutex
	nodes map[*liveness]net.Conn
}

func newWatchdog() *watchdog { return &watchdog{nodes: map[*liveness]net.Conn{}} }

// add watches a connection until remove is called.
func (w *watchdog) add(conn net.Conn) *liveness {
	v := &liveness{start: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[v] = conn
	return v
}

func (w *watchdog) remove(v *liveness) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.nodes, v)
}

func (w *watchdog) run(ctx context.Context) {
	ticker := time.NewTicker(nodelist.BeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			w.checkAll(now)
		}
	}
}

func (w *watchdog) checkAll(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for v, conn := range w.nodes {
		if why := v.check(now); why != "" {
			v.closeReason.Store(&why)
			// Close the socket, not the TLS connection, whose close alert would block on a peer that is
			// not reading.
			_ = conn.Close()
		}
	}
}
