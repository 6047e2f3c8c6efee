package rpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
)

// vitals say whether a node lives: when it was heard last, and since when it does not read
// what it is sent, both in nanoseconds since born, which a clock that is set does not change; 0
// for the latter when it does.
type vitals struct {
	born           time.Time
	heard, sending atomic.Int64
	why            atomic.Pointer[string] // its connection was closed
	session        atomic.Pointer[hub.Session]
	over           time.Time // when the session was first seen to have ended; of judge
}

// goodbyeTime is how long a node may take to hear that its session is over.
const goodbyeTime = 2 * time.Second

// at is a time as vitals have it, never 0.
func (v *vitals) at(now time.Time) int64 { return max(1, int64(now.Sub(v.born))) }

// judge tells what is wrong with a node, "" for nothing.
func (v *vitals) judge(now time.Time) string {
	at := v.at(now)
	if time.Duration(at-v.heard.Load()) > silence {
		return "no heartbeat"
	}
	if since := v.sending.Load(); since != 0 && time.Duration(at-since) > stall {
		return "the node is not reading its stream"
	}
	if s := v.session.Load(); s != nil && s.Ended() {
		if v.over.IsZero() {
			v.over = now
		}
		if now.Sub(v.over) > goodbyeTime {
			return "the session has ended"
		}
	}
	return ""
}

// watch ends the connections of nodes that have fallen silent or deaf. One goroutine does
// it for all of them: a sender that is stuck because its node reads nothing can't look
// itself.
type watch struct {
	mu    sync.Mutex
	nodes map[*vitals]net.Conn
}

func newWatch() *watch { return &watch{nodes: map[*vitals]net.Conn{}} }

// add watches a connection until remove.
func (w *watch) add(conn net.Conn) *vitals {
	v := &vitals{born: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[v] = conn
	return v
}

func (w *watch) remove(v *vitals) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.nodes, v)
}

func (w *watch) run(ctx context.Context) {
	ticker := time.NewTicker(hub.BeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			w.look(now)
		}
	}
}

func (w *watch) look(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for v, conn := range w.nodes {
		if why := v.judge(now); why != "" {
			v.why.Store(&why)
			// Of the socket, not of TLS, which would want to say goodbye to who does not read.
			_ = conn.Close()
		}
	}
}
