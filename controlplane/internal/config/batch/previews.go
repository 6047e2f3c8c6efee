package batch

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
)

// The number of jobs that run at once. A large preview can need as much memory as an apply.
const (
	maxSmallPreviews = 3
	maxLargePreviews = 1
	maxSmallDumps    = 8
)

// MaxWaiting is the length of each queue.
const MaxWaiting = 1000

// ErrBusy refuses a preview because its queue is full.
var ErrBusy = errors.New("too many previews or dumps are waiting")

// errOutgrown stops a preview that has turned out to be large, and must wait in the large queue.
var errOutgrown = errors.New("the preview is large")

// Previews bounds how many previews run at once. Small and large ones have separate queues, and writes use neither.
// It is safe for concurrent use.
type Previews struct {
	small, large *lane
	// metersViews charges for read-only transactions too.
	metersViews bool
}

// NewPreviews returns a Previews with empty queues.
func NewPreviews() *Previews {
	return &Previews{small: newLane(maxSmallPreviews), large: newLane(maxLargePreviews)}
}

// NewDumps returns a Previews for dumps, which only read. The given number of large ones run at once.
func NewDumps(large int) *Previews {
	return &Previews{small: newLane(maxSmallDumps), large: newLane(large), metersViews: true}
}

// RunLarge waits for the turn of a preview whose input is large, and calls fn once.
func (ps *Previews) RunLarge(ctx context.Context, fn func(context.Context) error) error {
	p := &preview{queues: ps, lane: ps.large}
	return p.run(ctx, fn)
}

// Run is RunLarge for a small input. A small input can still be a large job, such as an empty file that deletes everything.
// If the job turns out to be large while the large lane is full, the transactions of fn fail, and fn is called again
// through RunLarge. A waiting preview therefore holds no snapshot.
func (ps *Previews) Run(ctx context.Context, fn func(context.Context) error) error {
	p := &preview{queues: ps, lane: ps.small}
	err := p.run(ctx, fn)
	if p.outgrown {
		return ps.RunLarge(ctx, fn)
	}
	return err
}

// lane is a semaphore with a bounded queue.
type lane struct {
	slots   chan struct{}
	waiting atomic.Int32
}

func newLane(slots int) *lane { return &lane{slots: make(chan struct{}, slots)} }

func (l *lane) enter(ctx context.Context) error {
	waiting := l.waiting.Add(1)
	defer l.waiting.Add(-1)
	if waiting > MaxWaiting {
		return fmt.Errorf("%w: the limit is %d", ErrBusy, MaxWaiting)
	}

	select {
	case l.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *lane) leave() { <-l.slots }

// preview is one attempt at a preview.
type preview struct {
	queues *Previews
	// lane is the lane that the preview currently runs in.
	lane     *lane
	cost     int
	outgrown bool
	cancel   context.CancelFunc
}

type previewKey struct{}

func previewOf(ctx context.Context) *preview {
	p, _ := ctx.Value(previewKey{}).(*preview)
	return p
}

// IsPreview reports whether ctx is that of a function that Previews runs.
func IsPreview(ctx context.Context) bool { return previewOf(ctx) != nil }

// MarkLarge marks the preview of ctx, if any, as large. The caller must return the error, as it would a transaction's error.
func MarkLarge(ctx context.Context) error {
	if p := previewOf(ctx); p != nil {
		return p.charge(maxSmallCost + 1)
	}
	return nil
}

func (p *preview) run(ctx context.Context, fn func(context.Context) error) error {
	if err := p.lane.enter(ctx); err != nil {
		return err
	}
	defer func() { p.lane.leave() }()

	ctx, p.cancel = context.WithCancel(ctx)
	defer p.cancel()
	return fn(context.WithValue(ctx, previewKey{}, p))
}

// charge adds to the cost. Past maxSmallCost, it moves the preview to the large lane, or stops the preview if that lane is full.
func (p *preview) charge(cost int) error {
	if p.outgrown {
		return errOutgrown
	}

	large := p.queues.large
	if p.lane == large {
		return nil
	}
	p.cost += cost
	if p.cost <= maxSmallCost {
		return nil
	}

	select {
	case large.slots <- struct{}{}:
		p.lane.leave()
		p.lane = large
		return nil
	default:
		p.outgrown = true
		p.cancel()
		return errOutgrown
	}
}
