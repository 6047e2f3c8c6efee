package election

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	coordinationv1 "k8s.io/api/coordination/v1"
)

// server keeps a Lease with the API server's compare-and-swap.
type server struct {
	mu     sync.Mutex
	lease  coordinationv1.Lease
	writes int
}

// candidate is a process and its link to the server.
type candidate struct {
	*Elector
	server            *server
	cutOff, unfit     atomic.Bool
	delay             atomic.Int64 // of each response
	term              atomic.Uint64
	deposed, finished atomic.Bool
	stop              context.CancelFunc
}

func (c *candidate) call(handle func(*server) error) error {
	if c.cutOff.Load() {
		return errors.New("unreachable")
	}
	defer time.Sleep(time.Duration(c.delay.Load()))
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return handle(c.server)
}

func (c *candidate) Get(context.Context) (lease *coordinationv1.Lease, err error) {
	err = c.call(func(s *server) error {
		lease = s.lease.DeepCopy()
		return nil
	})
	return lease, err
}

func (c *candidate) Put(_ context.Context, lease *coordinationv1.Lease) error {
	return c.call(func(s *server) error {
		if lease.ResourceVersion != s.lease.ResourceVersion {
			return errors.New("conflict")
		}
		s.writes++
		lease.ResourceVersion = strconv.Itoa(s.writes)
		s.lease = *lease.DeepCopy()
		return nil
	})
}

func (c *candidate) eligible() error {
	if c.unfit.Load() {
		return errors.New("unfit")
	}
	return nil
}

func (c *candidate) serves() bool { return c.term.Load() > 0 && !c.finished.Load() && c.Stale() == nil }

func (s *server) start(t *testing.T, name string) *candidate {
	ctx, stop := context.WithCancel(t.Context())
	c := &candidate{server: s, stop: stop}
	c.Elector = New(Options{
		Lock:        c,
		Identity:    name,
		Address:     name,
		Eligible:    c.eligible,
		CanHandOver: func() bool { return true },
		Logger:      hclog.NewNullLogger(),
	})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		term, acquired := c.Acquire(ctx)
		if !acquired {
			return
		}
		c.term.Store(term)
		c.deposed.Store(errors.Is(c.Hold(ctx), ErrDeposed))
		c.finished.Store(true)
		_ = c.Release(ctx) // fails while cut off
	})
	synctest.Wait()
	return c
}

func TestTakeover(t *testing.T) {
	const expiry = leaseDuration + 2*interval
	for name, test := range map[string]struct {
		fault                    func(leader, standby *candidate)
		wait                     time.Duration
		leader, standby, deposed bool
	}{
		"stop":         {fault: func(l, _ *candidate) { l.stop() }, wait: interval, standby: true},
		"partition":    {fault: func(l, _ *candidate) { l.cutOff.Store(true) }, wait: expiry, standby: true},
		"unfit leader": {fault: func(l, _ *candidate) { l.unfit.Store(true) }, wait: expiry, standby: true},
		"healed partition": {wait: interval, standby: true, deposed: true, fault: func(l, _ *candidate) {
			l.cutOff.Store(true)
			time.Sleep(expiry)
			l.cutOff.Store(false)
		}},
		"outage that ends later for the leader": {wait: time.Minute, leader: true, fault: func(l, s *candidate) {
			l.cutOff.Store(true)
			s.cutOff.Store(true)
			time.Sleep(time.Hour)
			s.cutOff.Store(false)
			time.Sleep(3 * interval)
			l.cutOff.Store(false)
		}},
		"unfit standby": {wait: time.Minute, fault: func(l, s *candidate) {
			s.unfit.Store(true)
			l.stop()
		}},
		"deleted Lease": {wait: expiry, standby: true, deposed: true, fault: func(l, _ *candidate) {
			l.server.mu.Lock()
			defer l.server.mu.Unlock()
			l.server.lease = coordinationv1.Lease{}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &server{}
				s.lease.Annotations = map[string]string{termAnnotation: "9000000000"} // from a clock that is ahead
				leader := s.start(t, "a")
				standby := s.start(t, "b")
				time.Sleep(time.Minute + interval/2)
				if got := standby.Leader(); got != "a" {
					t.Errorf("Leader() = %q, want a", got)
				}

				test.fault(leader, standby)
				time.Sleep(test.wait)
				got := [3]bool{leader.serves(), standby.serves(), leader.deposed.Load()}
				if want := [3]bool{test.leader, test.standby, test.deposed}; got != want {
					t.Errorf("leader serves, standby serves, deposed = %v, want %v", got, want)
				}
				if test.standby && standby.term.Load() <= leader.term.Load() {
					t.Errorf("term %d follows term %d", standby.term.Load(), leader.term.Load())
				}
			})
		})
	}
}

// Under partitions and pauses, no process serves after one with a later term has.
func TestOnlyTheLatestTermServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		s := &server{}
		all := []*candidate{s.start(t, "a"), s.start(t, "b"), s.start(t, "c")}

		holders := map[uint64]*candidate{}
		var latest uint64
		for step := range 20_000 {
			time.Sleep(250 * time.Millisecond)
			synctest.Wait()
			for _, c := range all {
				if !c.serves() {
					continue
				}
				term := c.term.Load()
				if other := holders[term]; term < latest || other != nil && other != c {
					t.Fatalf("step %d: term %d serves after another process with term %d", step, term, latest)
				}
				holders[term] = c
				latest = term
			}

			i := random.IntN(len(all))
			if all[i].finished.Load() {
				all[i] = s.start(t, strconv.Itoa(step))
			} else if step%20 == 0 {
				all[i].cutOff.Store(random.IntN(4) == 0)
				all[i].delay.Store(max(0, random.Int64N(50)-35) * int64(time.Second))
			}
		}

		if len(holders) < 20 {
			t.Errorf("%d terms, want at least 20", len(holders))
		}
	})
}

// A write may succeed although its response is lost. The process then finds its own name in the Lease.
func TestOwnLeaseIsTakenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{writes: 1}
		s.lease.ResourceVersion = "1"
		s.lease.Spec = coordinationv1.LeaseSpec{HolderIdentity: new("a"), LeaseDurationSeconds: new(int32(8))}
		if c := s.start(t, "a"); !c.serves() || c.Leader() != "a" {
			t.Errorf("serves = %t and Leader() = %q, want true and a", c.serves(), c.Leader())
		}
	})
}
