package firewall

import (
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// workload plays inspections, in which a sleep stands for the work of one rule.
type workload struct {
	turns         *turns
	isPassive     bool
	running, most atomic.Int64
}

func (w *workload) inspect(client string, cost time.Duration) error {
	h := turnHolder{turns: w.turns, x: &pdk.Exchange{}, maxWait: enforcingWait, isTotal: w.isPassive, key: flowKey{client: client}}
	defer h.release()

	err := h.take()
	for ; err == nil && cost > 0; cost -= time.Millisecond {
		if n := w.running.Add(1); n > w.most.Load() {
			w.most.Store(n)
		}
		time.Sleep(time.Millisecond)
		w.running.Add(-1)

		err = h.yield()
	}
	return err
}

func TestOneClientCannotTakeAllTurns(t *testing.T) {
	for name, test := range map[string]struct {
		floodCost time.Duration
		client    string
	}{
		"short requests of another client": {time.Millisecond, "other"},
		"long requests of another client":  {100 * time.Millisecond, "other"},
		"long requests of the same client": {100 * time.Millisecond, "flooder"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &workload{turns: newTurns(2)}
			var flood sync.WaitGroup
			for range 500 * time.Millisecond / test.floodCost * 4 {
				flood.Go(func() { _ = w.inspect("flooder", test.floodCost) })
			}
			time.Sleep(100 * time.Millisecond)

			for range 10 {
				start := time.Now()
				if err := w.inspect(test.client, time.Millisecond); err != nil || time.Since(start) > 2*timeSlice {
					t.Errorf("beside %s: got %v after %v, want a turn within a time slice", name, err, time.Since(start))
				}
			}

			flood.Wait()
			if w.most.Load() != 2 || w.turns.free != 2 || len(w.turns.flows) != 0 {
				t.Errorf("%s: %d ran at once, and %d turns and %d flows remain, want 2, 2 and 0", name, w.most.Load(), w.turns.free, len(w.turns.flows))
			}
		})
	}
}

func TestLargeBodiesLeaveASpareTurn(t *testing.T) {
	isGranted := func(k *ticket) bool { return k.place == nil }
	turns := newTurns(2)
	first, second := turns.join(flowKey{"a", large}, false), turns.join(flowKey{"b", large}, false)

	third, own := turns.join(flowKey{"c", large}, false), turns.join(flowKey{"a", short}, false)
	if isGranted(third) || isGranted(own) {
		t.Errorf("a large body got the spare turn: %t; a client with a turn got it: %t", isGranted(third), isGranted(own))
	}

	spare, next := turns.join(flowKey{"d", short}, false), turns.join(flowKey{"e", long}, false)
	if !isGranted(spare) || isGranted(next) {
		t.Errorf("two other clients got a turn: %t and %t, want only the first", isGranted(spare), isGranted(next))
	}

	turns.leave(spare)
	if !isGranted(next) {
		t.Error("the spare turn was not passed on")
	}

	for _, k := range []*ticket{first, second, third, own, next} {
		turns.leave(k)
	}
	if turns.free != 2 || turns.smallRunning != 0 || len(turns.flows) != 0 {
		t.Errorf("%d turns are free, %d run and %d flows remain, want 2, 0 and 0", turns.free, turns.smallRunning, len(turns.flows))
	}
}

func TestOverloadStillFinishesWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &workload{turns: newTurns(1)}
		var finished atomic.Int64
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				if err := w.inspect("flooder", time.Second); err == nil {
					finished.Add(1)
				}
			})
		}
		all.Wait()

		// The wait has room for ten.
		if n := finished.Load(); n < 9 || n+w.turns.MissedTurns() != 100 {
			t.Errorf("%d finished and %d missed their turn, want at least 9 of 100 to finish", n, w.turns.MissedTurns())
		}
		if err := w.inspect("flooder", time.Second); err != nil {
			t.Errorf("after the overload: %v", err)
		}
	})
}

func TestPassiveWaitIsATotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &workload{turns: newTurns(1), isPassive: true}
		start := time.Now()
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { _ = w.inspect(strconv.Itoa(i), time.Second) })
		}
		all.Wait()

		if took := time.Since(start); took > enforcingWait+time.Second {
			t.Errorf("the last one ended after %v, want its own time and one wait", took)
		}
	})
}

type goneClient struct{}

func (goneClient) Watch(w pdk.Watcher) bool {
	if w != nil {
		w.Gone()
	}
	return false
}

func TestWaitForATurnEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := pdktest.NewNode(t)
		only := node.Shared("turns", func() any { return newTurns(1) }).(*turns)
		enforcing := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Node: node, Config: toJSON(ownRules(markerRules))})
		detecting := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Node: node, Config: toJSON(ownRules("SecRuleEngine DetectionOnly"))})
		held := only.join(flowKey{}, false)

		if r := enforcing.Do(get("/")); r.Status != 503 || r.Get("Retry-After") == "" {
			t.Errorf("got %d and %v, want 503 with Retry-After", r.Status, r.Header)
		}

		start := time.Now()
		if r := detecting.Do(get("/")); !r.Called || time.Since(start) != passiveWait {
			t.Errorf("rules that only detect: got %d after %v, want 200 after %v", r.Status, time.Since(start), passiveWait)
		}

		x := enforcing.NewExchange(get("/"))
		x.Client = goneClient{}
		if err := enforcing.Phases.Access(x); !errors.Is(err, pdk.ErrClientGone) {
			t.Errorf("a client that left: got %v, want %v", err, pdk.ErrClientGone)
		}

		only.leave(held)
		if r := enforcing.Do(get("/")); !r.Called {
			t.Errorf("got %d once a turn is free, want 200", r.Status)
		}
	})
}

// An inspection notices that its client has left only when it yields, and must then not pass the request.
func TestOwnRulesYieldInEachPhase(t *testing.T) {
	for _, actions := range []string{"phase:1", "phase:2", "phase:1,skip:1000"} {
		rules := repeatRule(`SecRule REQUEST_HEADERS "@detectSQLi" "id:%d,`+actions+`,t:lowercase,t:cssDecode,t:jsDecode,multiMatch"`, 1000)
		p := newFirewall(t, ownRules(rules))

		x := p.NewExchange(get("/", "Note", strings.Repeat("A long note. ", 3000)))
		x.Client = goneClient{}
		if err := p.Phases.Access(x); !errors.Is(err, pdk.ErrClientGone) {
			t.Errorf("%s: got %v, want %v", actions, err, pdk.ErrClientGone)
		}
	}
}

func TestClientOf(t *testing.T) {
	of := func(address string) string {
		var x pdk.Exchange
		x.Request.Client = netip.AddrPortFrom(netip.MustParseAddr(address), 1)
		return clientOf(&x)
	}

	for _, test := range []struct {
		a, b   string
		isSame bool
	}{
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"2001:db8::1", "2001:db8::2", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
	} {
		if got := of(test.a) == of(test.b); got != test.isSame {
			t.Errorf("%s and %s are one client: got %t, want %t", test.a, test.b, got, test.isSame)
		}
	}
}
