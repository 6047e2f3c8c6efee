package access

import (
	"net/netip"
	"sync"
	"time"
)

// AttemptWindow is the period after which the counts of failed logins are reset.
const AttemptWindow = time.Minute

// Failed logins that are allowed per AttemptWindow.
const (
	attemptsPerClient  = 5 // for one name, from one address or from known browsers
	attemptsPerName    = 20
	attemptsPerAddress = 50
)

// Attempts limits password guesses in fixed windows. Unlike Throttle, it refuses before the password is
// checked. The zero value is ready for concurrent use.
type Attempts struct {
	mu     sync.Mutex
	since  time.Time
	counts map[attemptKey]int
}

type attemptKey struct {
	name, address string
	knownBrowser  bool
}

// Reserve counts an attempt as failed until refund is called, or reports that it is over a limit.
// Browsers in which the admin has logged in before have a count of their own, which strangers cannot use up.
func (a *Attempts) Reserve(name string, from netip.Addr, knownBrowser bool, now time.Time) (refund func(), ok bool) {
	name = tokenDigest(FoldName(name))
	address := addressKey(from).String()
	limits := map[attemptKey]int{{name: name, address: address}: attemptsPerClient, {name: name}: attemptsPerName, {address: address}: attemptsPerAddress}
	if knownBrowser {
		limits = map[attemptKey]int{{name: name, knownBrowser: true}: attemptsPerClient}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.since) >= AttemptWindow {
		a.since = now
		a.counts = map[attemptKey]int{}
	}

	counts := a.counts
	if len(counts) >= maxAddresses && !knownBrowser {
		return nil, false
	}
	for key, limit := range limits {
		if counts[key] >= limit {
			return nil, false
		}
	}

	for key := range limits {
		counts[key]++
	}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		for key := range limits {
			counts[key]--
		}
	}, true
}
