package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// freeLock is a backend whose leader lock nobody else takes.
type freeLock struct{ Backend }

func (freeLock) Lead(ctx context.Context, fn func(context.Context)) error {
	fn(ctx)
	return nil
}

func TestImpairedLeaderYieldsOnlyToAFitMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Options{Backend: freeLock{}, Key: make([]byte, 32), Describe: func() Details { return Details{Impairment: "cut off"} }})
		if err != nil {
			t.Fatal(err)
		}
		terms := countTerms(t.Context(), c)

		for _, step := range []struct {
			other Member
			leads bool
			terms int64
		}{
			{Member{}, true, 1},
			{Member{Details: Details{Impairment: "cut off"}}, true, 1},
			{Member{Details: Details{Fit: true}}, false, 1},
			{Member{Details: Details{Fit: true}, Age: DownAfter}, true, 2},
		} {
			step.other.NodeID = "other"
			c.mu.Lock()
			c.members = []Member{step.other}
			c.heartbeatAt = time.Now()
			c.mu.Unlock()

			time.Sleep(2 * time.Second)
			if c.leader.Load() != step.leads || terms.Load() != step.terms {
				t.Errorf("leads = %t after %d terms, want %+v", c.leader.Load(), terms.Load(), step)
			}
		}
	})
}

// failingHeartbeats is a backend whose leader lock works even while its heartbeats do not.
type failingHeartbeats struct {
	freeLock
	fails atomic.Bool
	hangs bool
}

func (b *failingHeartbeats) Heartbeat(ctx context.Context, _ Member) ([]Member, error) {
	if !b.fails.Load() {
		return nil, nil
	}
	if b.hangs {
		<-ctx.Done()
	}
	return nil, errors.New("locked out")
}

func TestLeaderResignsOnlyWhileHeartbeatsKeepFailing(t *testing.T) {
	t.Parallel()
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			backend := &failingHeartbeats{hangs: hangs}
			c, err := New(Options{Backend: backend, Key: make([]byte, 32), Describe: func() Details { return Details{} }})
			if err != nil {
				t.Fatal(err)
			}
			go runPeriodically(t.Context(), heartbeatInterval, nil, c.checkMembers)
			terms := countTerms(t.Context(), c)
			step := func(fails bool, d time.Duration, leads bool, wantTerms int64) {
				t.Helper()
				backend.fails.Store(fails)
				time.Sleep(d)
				if c.leader.Load() != leads || terms.Load() != wantTerms {
					t.Fatalf("hangs = %t, after %s: leads = %t in term %d, want %t in %d", hangs, d, c.leader.Load(), terms.Load(), leads, wantTerms)
				}
			}

			step(false, time.Second, true, 1)
			for pause := time.Second; pause < resignAfter; pause += time.Second {
				step(true, pause, true, 1)
				step(false, 5*time.Second, true, 1)
			}
			step(true, 2*resignAfter, false, 1)
			step(true, time.Minute, false, 1)
			step(false, 5*time.Second, true, 2)
		})
	}
}

// countTerms enters c in the election, and counts how often it becomes the leader.
func countTerms(ctx context.Context, c *Cluster) *atomic.Int64 {
	var terms atomic.Int64
	go func() {
		_ = c.Lead(ctx, func(context.Context) error {
			terms.Add(1)
			return nil
		})
	}()
	return &terms
}
