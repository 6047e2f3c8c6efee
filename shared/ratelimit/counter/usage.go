package counter

import (
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Usage is one request's view of the counters of one key.
type Usage struct {
	// Windows has one entry per limit.
	Windows []Window
	// Penalty makes Take count a request that it denies.
	Penalty bool
	// Jitter is added to Retry-After, in seconds.
	Jitter int64
	// Denied is set by Take.
	Denied bool

	key string
	at  time.Time
	// extra is the request's cost minus 1.
	extra float64
	// shownFree is set while the windows' counts leave out the request; see showFree.
	shownFree bool
}

// Window is the current window of a limit.
type Window struct {
	*Limit
	// Amount is the quantity that Store.Add adds.
	Amount float64

	start             int64
	parity            int
	weight            float64     // weight of the previous window
	current, previous float64     // counts, including this request once it is counted
	extra             float64     // as in Usage
	pair              *windowPair // set by attachEntry
	shareUsed         bool        // exhausted only on this node, and only until the control plane is back
	reserved          bool        // exhausted only until other nodes return their quota
}

var usagePool = sync.Pool{New: func() any { return new(Usage) }}

// NewUsage returns a pooled Usage. key comes from an Identity or from Join.
func NewUsage(key string, limits []Limit, at time.Time) *Usage {
	u := usagePool.Get().(*Usage)
	*u = Usage{key: key, at: at, Windows: u.Windows[:0]}
	now := at.Unix()
	for i := range limits {
		w := Window{Limit: &limits[i]}
		w.start, w.parity = w.windowAt(now)
		if w.sliding {
			w.weight = 1 - (float64(now-w.start)+float64(at.Nanosecond())/1e9)/float64(w.size)
		}
		u.Windows = append(u.Windows, w)
	}
	return u
}

// SetCost makes Take count the request as n requests, all or none. n must be positive, and Penalty unset.
func (u *Usage) SetCost(n uint64) {
	u.extra = float64(n - 1)
	for i := range u.Windows {
		u.Windows[i].extra = u.extra
	}
}

func (u *Usage) cost() float64 { return 1 + u.extra }

// Pop removes the Usage from a slot of the exchange and returns it, or nil.
func Pop(x *pdk.Exchange, slot int) *Usage {
	u, _ := (*x.Slot(slot)).(*Usage)
	*x.Slot(slot) = nil
	return u
}

// Release returns the Usage to the pool.
func (u *Usage) Release() { usagePool.Put(u) }

// Used returns how much of the limit is used.
func (w *Window) Used() float64 { return w.current + w.previous*w.weight }

// Exhausted reports whether the next request would be denied.
func (w *Window) Exhausted() bool { return w.Used()+w.extra >= w.threshold }

// Reason describes the limit that denied the request, such as "minute limit of 10 reached".
func (u *Usage) Reason(x *pdk.Exchange) string {
	for i := range u.Windows {
		w := &u.Windows[i]
		if !w.Exhausted() || w.Label == "" {
			continue
		}
		if w.shareUsed {
			return x.Text.Concat("the control plane is unreachable, and this node has used its share of the limit of ", w.Text)
		}
		if '0' <= w.Label[0] && w.Label[0] <= '9' {
			return x.Text.Concat(w.Label, "-second limit of ", w.Text, " reached")
		}

		const lowerCase = 0x20 // the bit that makes "Minute" "minute"
		initial := x.Text.CopyBytes([]byte{w.Label[0] | lowerCase})
		return x.Text.Concat(initial, w.Label[1:], " limit of ", w.Text, " reached")
	}
	return "limit reached"
}

// Note adds the use of each limit to the request's trace.
func (u *Usage) Note(x *pdk.Exchange) {
	if !x.KeepsNotes() {
		return
	}
	for i := range u.Windows {
		w := &u.Windows[i]
		x.Note(Decimal(x, math.Round(w.Used())), " of ", w.Text, " used in the window ", w.Label)
	}
}

// Reset returns the seconds until a window ends or, if it is an exhausted sliding window, until
// it admits a request again. If the node cannot obtain the remaining quota now, it is at most shareRetrySeconds.
func (u *Usage) Reset(w *Window) int64 {
	if w.shareUsed || w.reserved {
		return min(shareRetrySeconds, max(1, w.end(w.start)-u.at.Unix()))
	}
	threshold := w.threshold - w.extra
	if !w.sliding || !w.Exhausted() || threshold <= 0 {
		return max(1, w.end(w.start)-u.at.Unix())
	}

	// A sliding window counts current + weight*previous, where weight falls to 0 over one window. If current alone is
	// over the threshold, it must first become the previous count.
	var windows float64
	if w.current < threshold {
		windows = w.weight - (threshold-w.current)/w.previous
	} else {
		windows = w.weight + 1 - threshold/w.current
	}
	return int64(windows*float64(w.size)) + 1
}

// SetHeaders sets the response headers for the result of Take. The RateLimit-* headers describe the
// window with the least remaining quota; on a tie, the one that resets last.
func (u *Usage) SetHeaders(x *pdk.Exchange) { u.setHeaders(x, false) }

// setHeaders is SetHeaders. With afterOther, another limiter has set the headers, and they stay where its quota is lower.
func (u *Usage) setHeaders(x *pdk.Exchange, afterOther bool) {
	h := &x.Response.Header
	showsLess := func(name string, left float64) bool {
		if !afterOther || u.Denied {
			return false
		}
		shown, err := strconv.ParseFloat(h.Get(name), 64)
		return err == nil && shown <= left
	}

	least := math.Inf(1)
	reset := int64(0)
	var limit, remaining string
	for i := range u.Windows {
		w := &u.Windows[i]
		left := max(0, w.Max-math.Round(w.Used()))
		text := Decimal(x, left)
		if !showsLess(w.RemainingHeader, left) {
			h.Set(w.LimitHeader, w.Text)
			h.Set(w.RemainingHeader, text)
		}

		seconds := u.Reset(w)
		winsTie := left == least && seconds >= reset
		if left < least || winsTie {
			least = left
			reset = seconds
			limit = w.Text
			remaining = text
		}
	}

	if showsLess("RateLimit-Remaining", least) {
		return
	}

	h.Set("RateLimit-Limit", limit)
	h.Set("RateLimit-Remaining", remaining)
	h.Set("RateLimit-Reset", x.Text.Int(reset))
	if u.Denied {
		h.Set("Retry-After", x.Text.Int(max(reset, u.lastReset())+u.Jitter))
	}
}

// lastReset returns the longest Reset of the exhausted windows. A request that costs more than 1 can
// exhaust several.
func (u *Usage) lastReset() (seconds int64) {
	for i := range u.Windows {
		if w := &u.Windows[i]; w.Exhausted() {
			seconds = max(seconds, u.Reset(w))
		}
	}
	return seconds
}

// Decimal formats a number for a header without allocating.
func Decimal(x *pdk.Exchange, f float64) string {
	if n := int64(f); float64(n) == f {
		return x.Text.Int(n)
	}
	return x.Text.Commit(strconv.AppendFloat(x.Text.Reserve(24), f, 'f', -1, 64))
}
