package balancer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
)

// ProbeWith replaces network probes with probe until the test ends. count is called for each probe,
// never concurrently.
func ProbeWith(t testing.TB, probe func(ctx context.Context, address string) (int, error), count func()) {
	t.Helper()
	var mu sync.Mutex
	before := probeNetwork
	probeNetwork = func(ctx context.Context, _ *prober, _ *Upstream, s *addressState) (int, error) {
		mu.Lock()
		count()
		mu.Unlock()
		return probe(ctx, s.address)
	}
	t.Cleanup(func() { probeNetwork = before })
}

// NegLog2 exports negLog2 for tests.
func NegLog2(v uint64) float64 { return negLog2(v) }

// RetainedUpstreams returns the IDs of the upstreams for which b holds state.
func (b *Balancer) RetainedUpstreams() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.groups))
}
