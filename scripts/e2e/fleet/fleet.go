// Package fleet simulates thousands of data planes. Each node speaks the config stream protocol over
// its own TLS connection, reconnects with backoff, and acknowledges every configuration it receives.
// Nodes do not build configurations or verify root hashes: they report whichever position they were
// last given.
package fleet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

// Options configures a Fleet.
type Options struct {
	// Address is the control plane's host:port.
	Address string
	// TLS is the nodes' client configuration.
	TLS *tls.Config
	// Position identifies the configuration that nodes claim to have on their first connection.
	Position *configv1.Position
}

const (
	// These match a real data plane; see package controlclient.
	minBackoff, maxBackoff = 100 * time.Millisecond, 15 * time.Second
	dialTimeout            = 20 * time.Second
	// maxConcurrentDials limits simultaneous handshakes, because the whole fleet runs on one machine.
	maxConcurrentDials = 64
)

// Seen holds a fleet's counters.
type Seen struct {
	// Connected is the number of nodes whose current stream has received a Welcome.
	// Welcomes and Dials count all Welcome messages and connection attempts so far.
	Connected, Welcomes, Dials int64
	// LastWelcome is when the latest Welcome arrived, in Unix nanoseconds.
	LastWelcome int64
	// Deliveries counts the deltas and complete snapshots received.
	// Chunks counts the snapshot chunks received.
	Deliveries, Chunks int64
	// Received is the total size of received messages, in bytes.
	Received int64
	// Errors counts streams that failed unexpectedly. Error is the latest failure.
	Errors int64
	Error  string
}

// Fleet is a set of simulated nodes.
type Fleet struct {
	o     Options
	nodes []*Node
	slots chan struct{}
	work  sync.WaitGroup
	stop  context.CancelFunc
	ctx   context.Context //nolint:containedctx // the fleet's lifetime, canceled by Close

	connected, welcomes, dials, lastWelcome, deliveries, chunks, received, errors atomic.Int64

	mu       sync.Mutex
	lastErr  string
	progress *Progress
}

// New returns a fleet with no nodes.
func New(ctx context.Context, o Options) *Fleet {
	f := &Fleet{o: o, slots: make(chan struct{}, maxConcurrentDials), progress: NewProgress()}
	f.ctx, f.stop = context.WithCancel(ctx)
	f.work.Go(f.sendHeartbeats)
	return f
}

// Close stops all nodes.
func (f *Fleet) Close() {
	f.Resize(0)
	f.stop()
	f.work.Wait()
}

// Resize starts or stops nodes until there are n. It does not wait for them to connect.
func (f *Fleet) Resize(n int) {
	for len(f.nodes) < n {
		node := &Node{fleet: f, id: uuid.New().String(), boot: uuid.New().String(), position: f.o.Position}
		ctx, stop := context.WithCancel(f.ctx)
		node.stop = stop
		node.done.Go(func() { node.run(ctx) })
		f.mu.Lock()
		f.nodes = append(f.nodes, node)
		f.mu.Unlock()
	}

	f.mu.Lock()
	ended := slices.Clone(f.nodes[n:])
	f.nodes = f.nodes[:n]
	f.mu.Unlock()

	for _, node := range ended {
		node.close()
	}

	for _, node := range ended {
		node.done.Wait()
	}
}

// Connected waits until n nodes are connected.
func (f *Fleet) Connected(ctx context.Context, n int) error {
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for f.connected.Load() != int64(n) {
		select {
		case <-ctx.Done():
			s := f.Seen()
			return fmt.Errorf("%d of %d nodes are connected; %d errors, the last: %s: %w", s.Connected, n, s.Errors, s.Error, ctx.Err())
		case <-ticker.C:
		}
	}
	return nil
}

// Progress returns the tracker of applied revisions.
func (f *Fleet) Progress() *Progress { return f.progress }

// Seen returns the current counters.
func (f *Fleet) Seen() Seen {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Seen{
		Connected:   f.connected.Load(),
		Welcomes:    f.welcomes.Load(),
		Dials:       f.dials.Load(),
		LastWelcome: f.lastWelcome.Load(),
		Deliveries:  f.deliveries.Load(),
		Chunks:      f.chunks.Load(),
		Received:    f.received.Load(),
		Errors:      f.errors.Load(),
		Error:       f.lastErr,
	}
}

func (f *Fleet) recordError(err error) {
	f.errors.Add(1)
	f.mu.Lock()
	f.lastErr = err.Error()
	f.mu.Unlock()
}

// heartbeatInterval is the heartbeat interval of both planes.
const heartbeatInterval = 5 * time.Second

// sendHeartbeats sends each node's heartbeat, spread evenly over the interval.
func (f *Fleet) sendHeartbeats() {
	const steps = 100
	ticker := time.NewTicker(heartbeatInterval / steps)
	defer ticker.Stop()

	for step := 0; ; step = (step + 1) % steps {
		select {
		case <-f.ctx.Done():
			return
		case <-ticker.C:
		}

		f.mu.Lock()
		var due []*Node
		for i := step; i < len(f.nodes); i += steps {
			due = append(due, f.nodes[i])
		}
		f.mu.Unlock()

		for _, n := range due {
			n.sendHeartbeat()
		}
	}
}

func backoff(tries int) time.Duration {
	return minBackoff/2 + retry.Backoff{First: minBackoff, Max: maxBackoff, Jitter: 1}.Delay(tries)
}

var errGoodbye = errors.New("goodbye")
