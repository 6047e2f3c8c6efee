// Package cluster coordinates the control planes that share a store. It provides membership, messaging
// and leader election, all through a Backend: control planes never connect to each other. Without a
// Backend it is a cluster of one. Message contents are opaque to it.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"
)

const (
	heartbeatInterval = 500 * time.Millisecond
	// DownAfter is how long a control plane may miss heartbeats before it counts as down.
	DownAfter = 3 * time.Second
	// rankedFor is how long a silent member keeps its rank. A failing backend does not lose all members at once.
	rankedFor = 30 * time.Second
	// resignAfter is how long a leader's heartbeats must keep failing before it resigns. It outlasts a short pause
	// of the backend, during which no other member could do better.
	resignAfter = 10 * time.Second
	// pollInterval bounds the delay of a message whose notification is lost.
	pollInterval = 250 * time.Millisecond
	// retryInterval is the pause before Backend.Listen or Backend.Lead is called again.
	retryInterval = 500 * time.Millisecond
	// transferTimeout bounds one Backend.Send or Backend.Receive.
	transferTimeout = 5 * time.Second
)

// Backend is the shared service that control planes coordinate through. It is safe for concurrent use,
// and every method returns when its context is done.
type Backend interface {
	// Heartbeat registers a member and returns the other members, with Age measured by the backend's
	// clock.
	Heartbeat(ctx context.Context, self Member) ([]Member, error)
	// Leave removes a member.
	Leave(ctx context.Context, id string) error
	// Send queues a payload for one member, or for all but the sender when to is "".
	Send(ctx context.Context, from, to string, payload []byte) error
	// Receive removes and returns what is queued for a member, oldest first.
	Receive(ctx context.Context, id string) ([]Delivery, error)
	// Listen calls wake when a message may be queued for a member. It blocks until it fails.
	Listen(ctx context.Context, id string, wake func()) error
	// Lead waits for the leader lock and runs fn. The context of fn is canceled before the lock can
	// time out. Lead returns only after fn has returned.
	Lead(ctx context.Context, fn func(context.Context)) error
}

// Delivery is a received payload and how long it was queued.
type Delivery struct {
	Payload []byte
	Age     time.Duration
}

// Options configures a Cluster.
type Options struct {
	// Backend is nil for a cluster of one.
	Backend Backend
	// Elected means that a cluster of one leads only once its caller has won an election and calls Lead.
	Elected bool
	// Key is the 32-byte key that encrypts messages. All members must use the same key.
	Key []byte
	// Describe returns this control plane's current details. It is required.
	Describe func() Details
	// Logger receives the cluster's logs; nil discards them.
	Logger hclog.Logger
}

// Cluster is one control plane's membership. Register handlers before Join; after that it is safe
// for concurrent use.
type Cluster struct {
	o       Options
	id      string
	started time.Time
	codec   *codec
	leader  atomic.Bool
	work    sync.WaitGroup

	handlers map[string]func(context.Context, *message)
	onPeer   []func(id string, up bool)
	// dispatchMu serializes calls to subscribers and onPeer callbacks. Lock it before mu.
	dispatchMu sync.Mutex

	mu          sync.Mutex
	peers       map[string]*peer // members that are up
	members     []Member         // as of the last successful heartbeat
	heartbeatAt time.Time
	failedAt    time.Time // time of the last failed heartbeat
	unreachable error
	calls       map[string]chan *message
	// failingSince is the time of the first failed heartbeat since the last successful one, or zero.
	failingSince time.Time
}

// New returns a Cluster that has not been joined yet.
func New(o Options) (*Cluster, error) {
	if o.Describe == nil {
		return nil, errors.New("cluster needs a description of this control plane")
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	c := &Cluster{
		o:        o,
		id:       uuid.New().String(),
		started:  time.Now(),
		handlers: map[string]func(context.Context, *message){},
		peers:    map[string]*peer{},
		calls:    map[string]chan *message{},
	}
	var err error
	if c.Shared() {
		c.codec, err = newCodec(o.Key)
	}
	return c, err
}

// Shared reports whether there can be other control planes. It is false for a nil Cluster.
func (c *Cluster) Shared() bool { return c != nil && c.o.Backend != nil }

// Join registers this control plane. It then sends heartbeats and receives messages in the background
// until leave is called.
func (c *Cluster) Join(ctx context.Context) (leave func(), err error) {
	if !c.Shared() {
		return func() {}, nil
	}
	if err := c.heartbeat(ctx); err != nil {
		return nil, fmt.Errorf("join the other control planes: %w", err)
	}

	// Send an empty message, so that the others learn of this member without waiting for their next
	// heartbeat.
	_ = c.send(ctx, "", &message{})
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	wake := make(chan struct{}, 1)
	c.work.Go(func() { runPeriodically(ctx, heartbeatInterval, nil, c.checkMembers) })
	c.work.Go(func() { runPeriodically(ctx, pollInterval, wake, c.receive) })
	c.work.Go(func() { runPeriodically(ctx, retryInterval, nil, func(ctx context.Context) { c.listen(ctx, wake) }) })

	return func() {
		cancel()
		c.work.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		leaveErr := c.o.Backend.Leave(ctx, c.id)
		sendErr := c.send(ctx, "", &message{Leaving: true})
		if err := errors.Join(leaveErr, sendErr); err != nil {
			c.o.Logger.Warn("could not leave the cluster; this control plane will be listed as down", "error", err)
		}
	}, nil
}

func (c *Cluster) listen(ctx context.Context, wake chan<- struct{}) {
	err := c.o.Backend.Listen(ctx, c.id, func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	})
	c.o.Logger.Debug("stopped listening for notifications", "error", err)
}

// Lead runs the jobs whenever this control plane is the leader, until ctx is done. A job runs until its
// context is canceled. When the backend fails over, two leaders may overlap briefly, so jobs must check
// their preconditions inside store transactions.
func (c *Cluster) Lead(ctx context.Context, jobs ...func(context.Context) error) error {
	run := func(ctx context.Context) {
		c.leader.Store(true)
		var work sync.WaitGroup
		for _, job := range jobs {
			work.Go(func() {
				if err := job(ctx); err != nil && ctx.Err() == nil {
					c.o.Logger.Error("leader job failed", "error", err)
				}
			})
		}
		<-ctx.Done()
		c.leader.Store(false)
		work.Wait()
	}

	if !c.Shared() {
		run(ctx)
		return nil
	}

	runPeriodically(ctx, retryInterval, nil, func(ctx context.Context) {
		if c.reasonToYield() != nil {
			return
		}

		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, resign := context.WithCancelCause(ctx)
		defer resign(nil)
		watching.Go(func() {
			runPeriodically(ctx, heartbeatInterval, nil, func(context.Context) {
				if reason := c.reasonToYield(); reason != nil {
					resign(reason)
				}
			})
		})

		err := c.o.Backend.Lead(ctx, func(ctx context.Context) {
			c.o.Logger.Info("this control plane is the leader")
			run(ctx)
			c.o.Logger.Info("this control plane is no longer the leader", "reason", context.Cause(ctx))
		})
		c.o.Logger.Debug("left the leader election", "error", err)
	})
	return nil
}

// reasonToYield returns why another control plane should lead instead of this one, or nil.
func (c *Cluster) reasonToYield() error {
	if err := c.lockedOut(); err != nil {
		return fmt.Errorf("its heartbeats keep failing: %w", err)
	}

	impairment := c.o.Describe().Impairment
	if impairment == "" || !slices.ContainsFunc(c.Members(), func(m Member) bool { return m.Fit && m.Up() }) {
		return nil
	}
	return errors.New(impairment)
}

// lockedOut returns the heartbeats' error if it bars this control plane from leading. The lock's session can outlive
// all other access to the backend, as after a change of password.
func (c *Cluster) lockedOut() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader.Load() && c.failedAt.Sub(c.failingSince) < resignAfter {
		return nil
	}
	return c.unreachable
}

// runPeriodically calls fn now, then at each interval and wake-up, until ctx is done.
func runPeriodically(ctx context.Context, interval time.Duration, wake <-chan struct{}, fn func(context.Context)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		fn(ctx)
		select {
		case <-ctx.Done():
		case <-ticker.C:
		case <-wake:
		}
	}
}
