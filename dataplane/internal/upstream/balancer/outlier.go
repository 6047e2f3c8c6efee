package balancer

import (
	"fmt"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// outlierCounters holds an address's counters for outlier detection.
type outlierCounters struct {
	mu           sync.Mutex
	consecutive  int
	all, bad     int       // total and failed requests in the current interval
	from         time.Time // start of the current interval; zero before the first request
	ejections    int       // number of recent ejections
	lastEjection time.Time // time of the last ejection
	detail       string
}

func (o *outlierCounters) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.consecutive = 0
	o.all = 0
	o.bad = 0
	o.from = time.Time{}
	o.ejections = 0
}

// last returns the time and reason of the last ejection.
func (o *outlierCounters) last() (time.Time, string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lastEjection, o.detail
}

// detectOutlier counts a request, and ejects its address if a failure threshold is reached and the
// upstream's ejection limit allows it.
func (u *Upstream) detectOutlier(d *entity.OutlierDetection, a *address, failed bool) {
	now := time.Now()
	o := &a.state.outlier

	o.mu.Lock()
	if interval := secondsToDuration(d.Interval); o.from.IsZero() || (interval > 0 && now.Sub(o.from) >= interval) {
		o.from = now
		o.all = 0
		o.bad = 0
	}

	o.all++
	detail := ""
	if failed {
		o.consecutive++
		o.bad++
		switch {
		case d.ConsecutiveErrors > 0 && o.consecutive >= d.ConsecutiveErrors:
			detail = fmt.Sprintf("%d consecutive failures", o.consecutive)
		case d.ErrorPercent > 0 && o.all >= d.MinRequests && float64(o.bad)*100 >= d.ErrorPercent*float64(o.all):
			detail = fmt.Sprintf("%d of %d requests failed", o.bad, o.all)
		}
	} else {
		o.consecutive = 0
	}
	o.mu.Unlock()

	if detail != "" {
		u.eject(d, a, detail, now)
	}
}

// eject ejects an address temporarily. Each ejection lasts longer than the previous one, unless that
// was long ago.
func (u *Upstream) eject(d *entity.OutlierDetection, a *address, detail string, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := a.state
	at := now.UnixNano()
	if s.ejected.Load() > at {
		return // already ejected; this request was in flight
	}

	total := uint64(0)
	out := uint64(a.weight)
	for _, b := range u.current.Load().all {
		if b.target.Entity.Failover == a.target.Entity.Failover {
			total += uint64(b.weight)
			if b.state.ejected.Load() > at {
				out += uint64(b.weight)
			}
		}
	}

	o := &s.outlier
	o.mu.Lock()
	defer o.mu.Unlock()
	o.consecutive = 0
	o.all = 0
	o.bad = 0
	o.from = time.Time{}
	if !u.isCheckCurrent(byOutliers) {
		return
	}

	if float64(out)*100 > d.MaxEjectedPercent*float64(total) {
		if u.group.b.log.IsDebug() {
			u.group.b.log.Debug("target not ejected: the upstream's ejection limit is reached",
				"upstream", u.Entity.Name, "target", s.key.target, "address", s.address, "detail", detail)
		}
		return
	}

	longest := secondsToDuration(d.MaxEjectionTime)
	if now.Sub(o.lastEjection) > longest+secondsToDuration(d.EjectionTime)*time.Duration(o.ejections+1) {
		o.ejections = 0
	}
	o.ejections++
	duration := min(secondsToDuration(d.EjectionTime)*time.Duration(o.ejections), max(longest, secondsToDuration(d.EjectionTime)))
	o.lastEjection = now
	o.detail = detail

	until := now.Add(duration)
	s.rampFrom.Store(until.UnixNano())
	s.ejected.Store(until.UnixNano())
	u.group.invalidate()
	u.group.b.log.Warn("target ejected", "upstream", u.Entity.Name, "target", s.key.target, "address", s.address, "detail", detail, "for", duration.String())
}
