package isolation

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// tagAllowOverlap marks a route whose owner expects other workspaces to take some of its requests.
	// It affects only the report.
	tagAllowOverlap = "allow-overlap"
	// maxComparisons bounds the work for routes that neither hosts nor paths tell apart.
	maxComparisons = 5_000_000
)

// RouteRef identifies a route. Workspace is an ID, "" for the default workspace.
type RouteRef struct{ ID, Name, Workspace string }

// Collision is a stored route that could take requests from a route of another workspace.
type Collision struct{ Route, TakesFrom RouteRef }

// Report lists collisions, but not every pair. A route that takes requests appears at least once as Route, and a
// route that loses requests at least once as TakesFrom.
type Report struct {
	Collisions []Collision
	// Incomplete means that the search stopped at its limit.
	Incomplete bool
}

// Scanner finds the collisions that an operator or an earlier release stored. It is safe for concurrent use.
type Scanner struct {
	Store store.Store

	mu   sync.Mutex
	hash maphash.Hash
	// report is the result for the routes whose hash is sum.
	sum    uint64
	report Report
}

type storedRoute struct {
	route
	ID, Name string
	Tags     []string
	// takes and loses are set once the report lists the route as Route and as TakesFrom, respectively.
	takes, loses bool
}

func (r *storedRoute) ref() RouteRef { return RouteRef{r.ID, r.Name, r.Workspace} }

// Scan returns the current collisions, which the caller must not modify. It searches again only after
// a route has changed.
func (s *Scanner) Scan(ctx context.Context) (Report, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var routes []*storedRoute
	err := s.Store.ViewCached(func(tx store.Tx) error {
		s.hash.Reset()
		usesWorkspaces := false
		err := tx.List(kindRoutes, "", math.MaxInt, func(_ string, body []byte) bool {
			_, _ = s.hash.Write(body) // writing to a hash never fails
			usesWorkspaces = usesWorkspaces || bytes.Contains(body, []byte(`"ws_id":`))
			return true
		})
		if err != nil || !usesWorkspaces || s.hash.Sum64() == s.sum {
			return err
		}

		var invalid error
		err = tx.List(kindRoutes, "", math.MaxInt, func(_ string, body []byte) bool {
			r, err := decode[storedRoute](body)
			routes = append(routes, r)
			invalid = cmp.Or(err, ctx.Err())
			return invalid == nil
		})
		return cmp.Or(err, invalid)
	})
	if err != nil {
		return Report{}, fmt.Errorf("read routes: %w", err)
	}

	if s.hash.Sum64() != s.sum {
		s.report = findCollisions(routes)
		s.sum = s.hash.Sum64()
	}
	return s.report, nil
}

func findCollisions(routes []*storedRoute) (report Report) {
	index := newSetIndex(routes)
	comparisons := 0
	for _, set := range index.sets {
		for other := range index.candidates(set) {
			comparisons++
			if comparisons > maxComparisons {
				report.Incomplete = true
				return report
			}
			report.compare(set, other)
			report.compare(other, set)
		}
	}
	return report
}

func (r *Report) compare(mine, theirs *storedSet) {
	listed := mine.owner.takes && theirs.owner.loses
	if listed || slices.Contains(theirs.owner.Tags, tagAllowOverlap) || !mine.mayTakeFrom(&theirs.matchSet) {
		return
	}
	mine.owner.takes = true
	theirs.owner.loses = true
	r.Collisions = append(r.Collisions, Collision{mine.owner.ref(), theirs.owner.ref()})
}
