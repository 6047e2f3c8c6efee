package counter

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// StatusHost is the additional interface of a pdk.Host that tells which status the client gets. With
// another host, a Settler goes by the status that its own header filter sees.
type StatusHost interface {
	// OnFinalStatus has f called after all header filters and before the response headers are sent. It is
	// not called if the client leaves before there is a response.
	OnFinalStatus(f func(x *pdk.Exchange))
}

// Settler completes the requests that a limiter has counted. It sets their rate limit headers, and refunds
// those whose status uses no quota.
type Settler struct {
	store   Store
	counted *statusSet // nil if every status uses quota
	slot    int
	// headerSlot is that of HeaderHost, or -1.
	headerSlot int
	// A log-only config may set headers only in its header filter, where the proxy takes them back.
	hideHeaders, logOnly bool
	// onFinalStatus is the method value of settle, which would otherwise be allocated for each request.
	onFinalStatus func(x *pdk.Exchange)
}

// NewSettler returns the Settler of a config. store must come from Open.
func NewSettler(env pdk.Env, store Store, counted Statuses, hideHeaders bool) *Settler {
	s := &Settler{store: store, counted: counted.compile(), slot: env.Slot(), hideHeaders: hideHeaders, logOnly: env.LogOnly()}
	s.onFinalStatus = s.settle

	s.headerSlot = -1
	if h, ok := env.(HeaderHost); ok && !s.logOnly {
		s.headerSlot = h.LimitHeaderSlot()
	}
	return s
}

// HeaderHost is the additional interface of a pdk.Env on which several limiters can run for one request.
type HeaderHost interface {
	// LimitHeaderSlot returns a slot that all limiters share. It holds the first one that has set the response's headers.
	LimitHeaderSlot() int
}

// setHeaders shows the client the lowest quota of all the request's limiters.
func (s *Settler) setHeaders(x *pdk.Exchange, u *Usage) {
	if s.headerSlot < 0 {
		u.SetHeaders(x)
		return
	}

	first := x.Slot(s.headerSlot)
	if *first == nil {
		*first = s
	}
	u.setHeaders(x, *first != any(s))
}

// NeedsHeaderFilter reports whether the plugin has to run HeaderFilter.
func (s *Settler) NeedsHeaderFilter() bool { return !s.hideHeaders || s.counted != nil }

// Hold takes ownership of a Usage that has passed Store.Take, and keeps it until the response.
func (s *Settler) Hold(x *pdk.Exchange, u *Usage) {
	if !s.NeedsHeaderFilter() {
		u.Release()
		return
	}
	*x.Slot(s.slot) = u
	if s.counted == nil {
		return
	}
	if h, ok := x.Host().(StatusHost); ok {
		h.OnFinalStatus(s.onFinalStatus)
	}
}

// HeaderFilter sets the rate limit headers, assuming that no later filter changes the status.
func (s *Settler) HeaderFilter(x *pdk.Exchange) error {
	u, _ := (*x.Slot(s.slot)).(*Usage)
	if u == nil {
		return nil
	}

	if s.isFree(x, u) {
		x.Note("given back: the status is not in counted_statuses")
		u.showFree(true)
	}
	if !s.hideHeaders {
		s.setHeaders(x, u)
	}

	if s.counted == nil {
		Pop(x, s.slot).Release()
		return nil
	}
	if _, settlesLater := x.Host().(StatusHost); !settlesLater {
		s.settle(x)
	}
	return nil
}

// settle acts on the final status. It corrects the headers if HeaderFilter has assumed another outcome.
func (s *Settler) settle(x *pdk.Exchange) {
	u := Pop(x, s.slot)
	if u == nil {
		return
	}
	defer u.Release()
	free := s.isFree(x, u)
	if free {
		refund(s.store, u, time.Now())
	}
	if free != u.shownFree && !s.hideHeaders && !s.logOnly {
		u.showFree(free)
		s.setHeaders(x, u)
	}
}

// isFree reports whether the request was admitted, and has a status that uses no quota.
func (s *Settler) isFree(x *pdk.Exchange, u *Usage) bool {
	return s.counted != nil && !u.Denied && !s.counted.has(x.Response.Status)
}

// showFree takes the request out of the counts that u reports, or puts it back. It changes no store.
func (u *Usage) showFree(free bool) {
	if free == u.shownFree {
		return
	}
	u.shownFree = free
	change := u.cost()
	if free {
		change = -change
	}
	for i := range u.Windows {
		u.Windows[i].current += change
	}
}
