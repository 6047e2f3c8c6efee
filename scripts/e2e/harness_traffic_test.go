package e2e

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// traffic continuously requests a path from a node. Every response must come from the upstream.
type traffic struct {
	t    testing.TB
	n    *node
	stop chan struct{}
	work sync.WaitGroup

	mu       sync.Mutex
	requests int
	failures []string
}

// startTraffic starts sending requests in the background. Call stopAndCheck to verify the responses.
func (n *node) startTraffic(t testing.TB, path, upstream string) *traffic {
	t.Helper()
	tr := &traffic{t: t, n: n, stop: make(chan struct{})}
	for range 2 {
		tr.work.Go(func() {
			for sent := 1; ; sent++ {
				r := n.try("GET", path, nil)
				fault := ""
				switch {
				case r.checkStatus(200) != nil:
					fault = r.checkStatus(200).Error()
				case !strings.Contains(string(r.body), `"name":"`+upstream+`"`):
					fault = fmt.Sprintf("a wrong answer: %.200s", r.body)
				}

				tr.mu.Lock()
				if tr.requests++; fault != "" {
					tr.failures = append(tr.failures, fault)
				}
				tr.mu.Unlock()

				select {
				case <-tr.stop:
					return
				case <-t.Context().Done():
					return
				default:
				}

				// The rate falls to 40 requests per second, so that long faults leave the CPU to other tests.
				time.Sleep(time.Duration(min(sent, 25)) * time.Millisecond)
			}
		})
	}
	return tr
}

// stopAndCheck stops the traffic and reports any failed requests.
func (tr *traffic) stopAndCheck() {
	tr.t.Helper()
	close(tr.stop)
	tr.work.Wait()
	if len(tr.failures) > 0 {
		tr.t.Errorf("%d of %d requests went wrong; the first: %s", len(tr.failures), tr.requests, tr.failures[0])
	}
	if tr.requests == 0 {
		tr.t.Error("nothing was asked")
	}
}

// exhaustLimit sends requests until one gets 429, and returns how many were allowed.
func exhaustLimit(t *testing.T, n *node, path string, with ...headers) int {
	t.Helper()
	for calls := range 50 {
		r := n.try("GET", path, nil, with...)
		switch {
		case r.err != nil:
			t.Fatal(r.err)
		case r.status == 429:
			return calls
		case r.status != 200:
			t.Fatalf("GET %s: %d %s", path, r.status, r.body)
		}
	}
	t.Fatalf("GET %s is not limited", path)
	return 0
}

// sendConcurrentBurst concurrently sends calls[i] requests to nodes[i], and returns how many were allowed.
func sendConcurrentBurst(t *testing.T, nodes []*node, calls []int, path string, with ...headers) int {
	t.Helper()
	var passed atomic.Int64
	var work sync.WaitGroup
	for i, n := range nodes {
		left := atomic.Int64{}
		left.Store(int64(calls[i]))
		for range 8 {
			work.Go(func() {
				for left.Add(-1) >= 0 {
					switch r := n.try("GET", path, nil, with...); {
					case r.err != nil:
						t.Error(r.err)
						return
					case r.status == 200:
						passed.Add(1)
					case r.status != 429:
						t.Errorf("%d %s", r.status, r.body)
						return
					}
				}
			})
		}
	}
	work.Wait()
	return int(passed.Load())
}
