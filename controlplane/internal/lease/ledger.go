package lease

import "context"

// Ledger grants leases: a Book for one control plane, or a database for several. It is safe for
// concurrent use.
type Ledger interface {
	// LeaseAll returns a grant for each request. nodes is how many are connected.
	LeaseAll(ctx context.Context, holder Holder, nodes int, requests []Request) ([]Grant, error)
	// Evicted returns how many windows this process has dropped to make room.
	Evicted() int64
}

// Holder is who asks for leases.
type Holder struct {
	// Process names one run of a node.
	Process string
	// Sequence is a fencing token that rises with each call of the process. It orders calls that
	// arrive through different control planes.
	Sequence int64
}

// AheadLimit returns how much each of so many nodes may hold ahead of need.
func (r *Request) AheadLimit(nodes int) uint64 { return r.Limit / aheadShare / uint64(max(1, nodes)) }

// Wanted returns what the request is granted while the limit lasts.
func (r *Request) Wanted(nodes int) uint64 {
	limit := r.AheadLimit(nodes)
	return saturated(r.Waiting, min(r.Ahead, limit-min(limit, r.Held)))
}

// LeaseAll implements Ledger. It never fails, and expects a holder's calls in order.
func (b *Book) LeaseAll(_ context.Context, holder Holder, nodes int, requests []Request) ([]Grant, error) {
	grants := make([]Grant, len(requests))
	for i, r := range requests {
		grants[i] = b.Lease(holder.Process, nodes, r)
	}
	return grants, nil
}
