// Package election elects one of several processes through a coordination.k8s.io Lease, and gives each term a
// fencing token. The protocol is that of client-go's leaderelection: every write is a compare-and-swap, and a
// candidate times the holder's silence on its own clock. Unlike leaderelection, this package neither links the clients
// of all API groups nor ends a term during an outage of the API server.
package election

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

const (
	// interval is the pause between two renewals.
	interval = time.Second
	// candidateInterval is the pause between two reads of a candidate.
	candidateInterval = 500 * time.Millisecond
	// leaseDuration is how long a candidate must see the Lease unchanged before it takes it.
	leaseDuration = 8 * time.Second
	// validity is how long a read or renewal counts, from its start. It ends before a candidate can take over.
	validity       = 6 * time.Second
	releaseTimeout = 2 * time.Second

	termAnnotation    = "sluice-gateway.github.io/term"
	addressAnnotation = "sluice-gateway.github.io/admin-address"
	// handoverAnnotation repeats the term while Options.CanHandOver is true.
	handoverAnnotation = "sluice-gateway.github.io/handover-term"
)

// ErrDeposed ends a term whose Lease was taken or deleted.
var ErrDeposed = errors.New("the Lease was taken over or deleted")

var errNoResponse = errors.New("the API server has not responded")

// Lock reads and writes one Lease.
type Lock interface {
	// Get returns an empty Lease if there is none.
	Get(ctx context.Context) (*coordinationv1.Lease, error)
	// Put stores a result of Get, unless the Lease has changed since, and updates its resourceVersion.
	Put(ctx context.Context, lease *coordinationv1.Lease) error
}

// Options configures an Elector. All fields are required.
type Options struct {
	Lock Lock
	// Identity is unique to the process.
	Identity string
	// Address is published while the process holds the Lease.
	Address string
	// Eligible returns why the process must neither take nor keep the Lease, or nil.
	Eligible func() error
	// CanHandOver reports whether the process, as the holder, leaves its successor all that it needs.
	CanHandOver func() bool
	Logger      hclog.Logger
}

// Elector takes part in an election. One goroutine calls Acquire, Hold and Release, once and in that order.
type Elector struct {
	o Options

	// lease was last read or written. unchangedSince is when its version was first read, or zero after a failed read.
	lease          *coordinationv1.Lease
	unchangedSince time.Time
	// holder is from the last Lease that existed, so a deleted Lease keeps its holder until it would have expired.
	holder string
	// term is the highest that this process has read, or its own.
	term uint64
	// missedHandover is the result of MissedHandover.
	missedHandover bool

	mu            sync.Mutex
	address       string
	lacksHandover bool      // see LacksHandover
	checkedAt     time.Time // the start of the last request that succeeded
	failure       error     // of the last request
}

// New returns an Elector that has not contacted the API server.
func New(o Options) *Elector { return &Elector{o: o} }

// Leader returns the address of the last known holder, or "".
func (e *Elector) Leader() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.address
}

// LacksHandover reports whether another process holds the Lease, and does not claim Options.CanHandOver.
func (e *Elector) LacksHandover() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lacksHandover
}

// Stale returns an error unless the Lease was read or renewed recently. While it returns nil for the holder, no
// other process can have found the Lease expired.
func (e *Elector) Stale() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.checkedAt) < validity {
		return nil
	}
	return cmp.Or(e.failure, errNoResponse)
}

// Acquire waits until this process holds the Lease, or ctx is done. It returns a term that exceeds all earlier ones.
func (e *Elector) Acquire(ctx context.Context) (term uint64, acquired bool) {
	for !e.takeIfFree(ctx) {
		if !retry.Sleep(ctx, candidateInterval) {
			return 0, false
		}
	}
	return e.term, true
}

// MissedHandover reports, after Acquire, whether the previous holder ended without claiming Options.CanHandOver.
func (e *Elector) MissedHandover() bool { return e.missedHandover }

// takeIfFree tries once to take the Lease, and reports whether a term has begun. Request errors surface through Stale.
func (e *Elector) takeIfFree(ctx context.Context) bool {
	started := time.Now()
	if err := e.read(ctx); err != nil {
		return false
	}

	if e.holder != "" { // for a free Lease, only the write below counts as a success
		e.noteSuccess(started)
	}

	heldByOther := e.holder != "" && e.holder != e.o.Identity // the response to its own write may have been lost
	if heldByOther && started.Sub(e.unchangedSince) < leaseDuration {
		return false
	}
	if e.o.Eligible() != nil {
		return false
	}

	if e.holder != e.o.Identity {
		e.missedHandover = !claimsHandover(e.lease)
	}

	now := metav1.NowMicro()
	e.lease.Spec = coordinationv1.LeaseSpec{
		HolderIdentity:       &e.o.Identity,
		LeaseDurationSeconds: new(int32(leaseDuration / time.Second)),
		AcquireTime:          &now,
		LeaseTransitions:     new(ptr.Deref(e.lease.Spec.LeaseTransitions, 0) + 1),
	}

	// A term is at least the Unix time, so that it exceeds earlier terms even if the Lease was deleted or restored.
	return e.write(ctx, max(e.term+1, uint64(now.Unix()))) == nil
}

// Hold renews the Lease until ctx is done. It returns early with ErrDeposed or the error of Eligible.
func (e *Elector) Hold(ctx context.Context) error {
	term := e.term
	for retry.Sleep(ctx, interval) {
		if err := e.o.Eligible(); err != nil {
			return e.end(err)
		}
		if err := e.renew(ctx, term); errors.Is(err, ErrDeposed) {
			return e.end(err)
		}
	}
	return nil
}

// renew extends the Lease. If the write fails, it reads the Lease and retries, unless the holder has changed.
func (e *Elector) renew(ctx context.Context, term uint64) error {
	if err := e.write(ctx, term); err == nil {
		return nil
	}
	if err := e.read(ctx); err != nil {
		return err
	}
	if holderOf(e.lease) != e.o.Identity {
		return ErrDeposed
	}
	return e.write(ctx, term)
}

// Release lets a candidate take over at once, even if ctx is done. The process must have stopped serving.
func (e *Elector) Release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	lease, err := e.o.Lock.Get(ctx)
	if err != nil || holderOf(lease) != e.o.Identity {
		return err
	}
	lease.Spec.HolderIdentity = nil
	delete(lease.Annotations, addressAnnotation)
	return e.o.Lock.Put(ctx, lease)
}

// read gets the Lease. A failure restarts the holder's silence, so an outage does not count against it.
func (e *Elector) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, validity)
	defer cancel()

	lease, err := e.o.Lock.Get(ctx)
	if err != nil {
		e.unchangedSince = time.Time{}
		e.noteFailure(err)
		return err
	}

	if e.unchangedSince.IsZero() || lease.ResourceVersion != e.lease.ResourceVersion {
		e.unchangedSince = time.Now()
	}

	e.lease = lease
	if lease.ResourceVersion != "" {
		e.holder = holderOf(lease)
	}

	term, _ := strconv.ParseUint(lease.Annotations[termAnnotation], 10, 52) // a new Lease has none
	e.term = max(e.term, term)
	return nil
}

// write stores the Lease with a term and this process's address.
func (e *Elector) write(ctx context.Context, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, validity)
	defer cancel()

	started := time.Now()
	lease := e.lease.DeepCopy()
	lease.Spec.RenewTime = new(metav1.NewMicroTime(started))
	metav1.SetMetaDataAnnotation(&lease.ObjectMeta, termAnnotation, strconv.FormatUint(term, 10))
	metav1.SetMetaDataAnnotation(&lease.ObjectMeta, addressAnnotation, e.o.Address)
	delete(lease.Annotations, handoverAnnotation)
	if e.o.CanHandOver() {
		lease.Annotations[handoverAnnotation] = lease.Annotations[termAnnotation]
	}

	if err := e.o.Lock.Put(ctx, lease); err != nil {
		e.noteFailure(err)
		return err
	}

	e.lease = lease
	e.term = term
	e.noteSuccess(started)
	return nil
}

// end makes Stale return the reason for which the term has ended, and returns it too.
func (e *Elector) end(reason error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.checkedAt = time.Time{}
	e.failure = reason
	return reason
}

func (e *Elector) noteSuccess(started time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.address = e.lease.Annotations[addressAnnotation]
	e.lacksHandover = holderOf(e.lease) != e.o.Identity && !claimsHandover(e.lease)
	e.checkedAt = started
	e.failure = nil
}

func (e *Elector) noteFailure(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.failure == nil && !errors.Is(err, context.Canceled) {
		e.o.Logger.Warn("cannot read or write the Lease; retrying", "error", err)
	}
	e.failure = err
}

func holderOf(lease *coordinationv1.Lease) string { return ptr.Deref(lease.Spec.HolderIdentity, "") }

func claimsHandover(lease *coordinationv1.Lease) bool {
	return lease.Annotations[handoverAnnotation] == lease.Annotations[termAnnotation]
}
