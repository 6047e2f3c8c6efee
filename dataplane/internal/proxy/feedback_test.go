package proxy_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// TestAlgorithmsWithFaultyTarget checks that one faulty target of three never attracts requests, that the
// adaptive algorithms avoid it, and that it gets requests again after it recovers. No health check helps.
func TestAlgorithmsWithFaultyTarget(t *testing.T) {
	t.Parallel()
	const requests = 90
	for algorithm, most := range map[string]int64{"round-robin": 30, "sticky-sessions": 30, "consistent-hashing": 55, "least-connections": 30, "latency": 12} {
		for _, fault := range []struct {
			name, mode string
			timeout    int // of the service, in milliseconds
		}{
			{"hangs", "hang", 60000},
			{"times out", "hang", 110},
			{"responds 500", "500", 60000},
			{"resets", "reset", 60000},
		} {
			t.Run(algorithm+"/"+fault.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newGateway(t, nil)
					faulty := newFaultyServer(t, "slow")
					upstream := schema.Object{"algorithm": algorithm}
					if algorithm == "sticky-sessions" {
						upstream["sticky_sessions_cookie"] = "c"
					}
					if algorithm == "consistent-hashing" {
						upstream["hash_on"] = "path"
					}
					g.serveBalanced(schema.Object{"read_timeout": fault.timeout, "retries": 0}, upstream,
						[]string{faulty.address(), newFaultyServer(t, "slow").address(), newFaultyServer(t, "slow").address()})

					send := func(mode string, n int) int64 {
						faulty.mode.Store(mode)
						var clients sync.WaitGroup
						for i := range n {
							nc := g.dialAndSend(fmt.Sprintf("POST /%d HTTP/1.1\r\nHost: a\r\n\r\n", i), time.Hour)
							clients.Go(func() {
								_, _ = nc.Read(make([]byte, 1024))
								_ = nc.Close()
							})
							time.Sleep(25 * time.Millisecond)
						}
						clients.Wait()
						return faulty.calls.Swap(0)
					}

					send("slow", 9)
					if got := send(fault.mode, requests); got > most {
						t.Errorf("the faulty target got %d of %d requests, want at most %d", got, requests, most)
					}

					time.Sleep(10 * time.Second)
					if got := send("slow", requests); got < 10 {
						t.Errorf("the recovered target got %d of %d requests, want at least 10", got, requests)
					}
				})
			})
		}
	}
}
