package plan

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// A Loss covers lossSteps whole steps, which make a minute, and the current one.
	lossStep  = 5 * time.Second
	lossSteps = 12
)

// Loss counts the last minute's requests that a write has cut off from a route, or the failed handshakes of a server
// name whose certificate it has changed. It is part of the node's status report.
type Loss struct {
	// Route and Service, or Certificate, are the IDs from before the write. Name is the route's, or the server name.
	Route       string `json:"route,omitempty"`
	Service     string `json:"service,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	Name        string `json:"name,omitempty"`
	Workspace   string `json:"workspace,omitempty"`
	// The write took the node from revision From to Revision.
	From     uint64 `json:"from"`
	Revision uint64 `json:"revision"`
	// Age and Lasted are the seconds from the write until now, and until the last of Requests.
	Age    uint32 `json:"age"`
	Lasted uint32 `json:"lasted"`
	// ByPath counts those of Requests that matched a path other than "/". Handshakes includes those that succeeded.
	Requests   uint32 `json:"requests"`
	ByPath     uint32 `json:"by_path,omitempty"`
	Handshakes uint32 `json:"handshakes,omitempty"`
}

// isFailing reports whether most handshakes of a server name fail.
func (l Loss) isFailing() bool { return 2*l.Requests > l.Handshakes }

// lossCounts is a ring of the counts in the last steps since a write.
type lossCounts struct {
	mu     sync.Mutex
	steps  [lossSteps + 1]lossCount
	lasted time.Duration
}

type lossCount struct{ step, requests, byPath, handshakes uint32 }

// originOf returns the start of a Loss for an entity of the old plan.
func (n *buildState) originOf(kind, id string) Loss {
	return Loss{Workspace: strings.Clone(n.old.workspaceOf(kind, id)), From: n.old.Position.Revision, Revision: n.revision}
}

func (m *matcher) add(count lossCount) {
	if m.counts.Load() == nil {
		m.counts.CompareAndSwap(nil, &lossCounts{})
	}
	c := m.counts.Load()
	c.mu.Lock()
	defer c.mu.Unlock()

	age := time.Since(m.written)
	step := uint32(age / lossStep)
	current := &c.steps[step%uint32(len(c.steps))]
	if current.step != step {
		*current = lossCount{step: step}
	}

	current.requests += count.requests
	current.byPath += count.byPath
	current.handshakes += count.handshakes
	if count.requests > 0 {
		c.lasted = age
	}
}

func (m *matcher) loss(now time.Time) Loss {
	l := m.origin
	c := m.counts.Load()
	if c == nil {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	age := now.Sub(m.written)
	l.Age = uint32(age.Seconds())
	l.Lasted = uint32(c.lasted.Seconds())
	for _, count := range c.steps {
		if count.step+lossSteps >= uint32(age/lossStep) {
			l.Requests += count.requests
			l.ByPath += count.byPath
			l.Handshakes += count.handshakes
		}
	}
	return l
}

// Losses returns up to limit of the greatest losses, and frees the matchers that have expired.
func (f *Former) Losses(limit int) (losses []Loss) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.edit().done("")

	type candidate struct {
		of   *matcher
		loss Loss
		rank uint64
	}
	var candidates []candidate
	now := time.Now()
	for place := f.queue.Front(); place != nil; place = place.Next() {
		m := place.Value.(*matcher)
		c := candidate{of: m, loss: m.loss(now)}
		c.rank = uint64(c.loss.Requests)
		if m.listed { // the list must not change by chance, because each newcomer is another alert
			c.rank *= 4
		}
		if c.rank > 0 {
			candidates = append(candidates, c)
		}
	}

	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.rank, a.rank) })
	for i, c := range candidates {
		c.of.listed = i < limit
		if c.of.listed {
			losses = append(losses, c.loss)
		}
	}
	return losses
}
