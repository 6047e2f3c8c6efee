package acme

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// failingFleet is a control plane for synctest whose orders all fail, before they open a connection.
type failingFleet struct {
	*fakeFleet
	began time.Time
	// minutes has the time of each order since began.
	minutes []int
	// forgetful makes the writes of failures fail.
	forgetful bool
	stop      func()
}

func runFailingFleet(t *testing.T, test func(h *failingFleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &failingFleet{
			fakeFleet: newFakeFleet(t, `{"storage":"kong","cert_type":"ecc","fail_backoff_minutes":5,"api_uri":"none:","domains":["a.test"],
				"account_key":{"key_id":"k"}}`),
			began: time.Now(),
			stop:  func() {},
		}
		h.add("keys", schema.Object{"id": "k", "kid": "k", "jwk": jwk(t, "EC")})
		h.replies = []pdk.NodeReply{{Result: []byte(`{}`)}}
		h.must(saveListed(t.Context(), h, nameSet{}))
		defer func() { h.stop() }()
		test(h)
	})
}

func (h *failingFleet) Write(ctx context.Context, wait time.Duration, writes ...pdk.EntityWrite) error {
	h.mu.Lock()
	if bytes.Contains(writes[0].Body, []byte(lockPrefix)) {
		h.minutes = append(h.minutes, int(time.Since(h.began).Minutes()))
	}
	refused := h.forgetful && bytes.Contains(writes[0].Body, []byte(failurePrefix))
	h.mu.Unlock()

	if refused {
		return errors.New("the store is full")
	}
	return h.fakeFleet.Write(ctx, wait, writes...)
}

func (h *failingFleet) Broadcast(context.Context, string, string, any) (replies []pdk.NodeReply) {
	h.locked(func() { replies = h.replies })
	return replies
}

// locked runs fn while no leader uses the fleet.
func (h *failingFleet) locked(fn func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn()
}

// lead starts a new leader in place of the last one.
func (h *failingFleet) lead() {
	h.stop()
	ctx, cancel := context.WithCancel(h.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		runIssuanceAndRenewal(ctx, h, nil)
	}()
	h.stop = func() {
		cancel()
		<-done
	}
	synctest.Wait()
}

func (h *failingFleet) sleepUntil(minute int) {
	time.Sleep(time.Until(h.began.Add(time.Duration(minute) * time.Minute)))
	synctest.Wait()
}

func (h *failingFleet) handshake() error {
	j, err := newJob(h.t.Context(), h, false)
	h.must(err)
	return j.ensureCertificate(h.t.Context(), "a.test")
}

func (h *failingFleet) expectOrders(until int, want ...int) {
	h.t.Helper()
	h.sleepUntil(until)
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.minutes, want) {
		h.t.Errorf("got orders in the minutes %v, want %v", h.minutes, want)
	}
}

func TestAFirstOrderIsRetriedWithTheBackoffOfRenewals(t *testing.T) {
	t.Parallel()
	runFailingFleet(t, func(h *failingFleet) {
		h.lead()
		h.expectOrders(60, 0, 5, 15, 35)
		h.expectOrders(5500, 0, 5, 15, 35, 75, 155, 315, 635, 1275, 2555, 3995, 5435)
	})
}

func TestWhatChangesTheRetriesOfAFirstOrder(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		event   func(*failingFleet) // in minute 22
		want    []int               // after 0, 5 and 15
		problem bool
	}{
		"a new leader":     {(*failingFleet).lead, []int{35, 75}, true},
		"another domain":   {func(h *failingFleet) { h.configure("domains", []any{"a.test", "*.b.test"}) }, []int{35, 75}, true},
		"another edit":     {func(h *failingFleet) { h.configure("preferred_chain", "X1") }, []int{22, 27, 37, 57}, true},
		"a handshake":      {func(h *failingFleet) { _ = h.handshake() }, []int{22, 62}, true},
		"a Retry-After":    {func(h *failingFleet) { h.job().storePause(h.t.Context(), h.job().retryAfterKey(""), 30*time.Minute) }, []int{52}, true},
		"a full store":     {func(h *failingFleet) { h.locked(func() { h.forgetful = true }) }, []int{35, 55, 75}, true},
		"no data plane":    {func(h *failingFleet) { h.locked(func() { h.replies = nil }) }, nil, true},
		"only a wildcard":  {func(h *failingFleet) { h.configure("domains", []any{"*.test"}) }, nil, false},
		"an SNI entity":    {func(h *failingFleet) { h.locked(func() { h.add("snis", schema.Object{"id": "s", "name": "a.test"}) }) }, nil, false},
		"a removed domain": {func(h *failingFleet) { h.configure("domains", []any{}) }, nil, false},
		"PATCH": {func(h *failingFleet) {
			callAdmin(h.t, h.fakeFleet, "PATCH", "/acme", nil)
			h.lead()
		}, []int{23, 28, 38, 58}, true},
		"a migration": {func(h *failingFleet) {
			h.configure("preferred_chain", "X1")
			h.migrate(nil, h.entities["plugins"]["p"])
		}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runFailingFleet(t, func(h *failingFleet) {
				h.lead()
				h.sleepUntil(22)
				tt.event(h)
				h.expectOrders(80, append([]int{0, 5, 15}, tt.want...)...)

				isShown := h.problems() != "" && certificatePolicy(h.entities["plugins"]["p"]).Serves("a.test")
				if isShown != tt.problem {
					h.t.Errorf("has a problem = %t, want %t", isShown, tt.problem)
				}
			})
		})
	}
}

func TestRetriesLeaveAnOrderToTheFirstHandshake(t *testing.T) {
	t.Parallel()
	for _, minute := range []int{0, 6, 36, 59, 3000} {
		runFailingFleet(t, func(h *failingFleet) {
			h.lead()
			h.sleepUntil(minute)
			time.Sleep(10 * time.Second) // an order takes a moment
			if err := h.handshake(); !errors.Is(err, errOrderFailed) {
				h.t.Errorf("minute %d: the first handshake got %v, want an order", minute, err)
			}
			if err := h.handshake(); !errors.Is(err, errBackoff) {
				h.t.Errorf("minute %d: the second handshake got %v, want errBackoff", minute, err)
			}

			h.sleepUntil(60)
			if minute < 60 && len(h.minutes) > 5 {
				h.t.Errorf("minute %d: got orders in the minutes %v, want at most five", minute, h.minutes)
			}
		})
	}
}

func TestRetriesAddNoOrderToThoseOfHandshakes(t *testing.T) {
	t.Parallel()
	runFailingFleet(t, func(h *failingFleet) {
		h.lead()
		for time.Since(h.began) < time.Hour {
			time.Sleep(10 * time.Second)
			_ = h.handshake()
		}
		h.expectOrders(60, 0, 0, 5, 15, 35)
	})
}

// The records are those of 0.10.0 after a failed early order, and after three failed handshakes.
func TestAnUpgradeRetriesOnlyTheNamesThatFailed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		orders int
		wait   time.Duration
		want   []int
	}{
		{0, 0, []int{1, 6, 16, 36}},
		{3, 20 * time.Minute, []int{20, 60}},
	} {
		runFailingFleet(t, func(h *failingFleet) {
			h.configure("domains", []any{"a.test", "untried.test"})
			h.must(saveListed(h.t.Context(), h, nameSet{hashOf("a.test"): true, hashOf("untried.test"): true}))
			j := h.job()
			record := fmt.Sprintf(`{"orders":%d,"epoch":%q,"config":%q,"retry_at":%d,"cause":"NXDOMAIN","lasting":true}`,
				tt.orders, j.epoch(""), j.editHash(), time.Now().Add(tt.wait).Unix())
			h.must(j.storage.set(h.t.Context(), failurePrefix+"a.test", record, 0))

			h.lead()
			h.expectOrders(70, tt.want...)
		})
	}
}

func TestARetryGetsTheCertificateAfterTheCAsRetryAfter(t *testing.T) {
	t.Parallel()
	testkit.Integration(t)
	h, p := newListingFleet(t, "a.test")
	h.configure("fail_backoff_minutes", 0.02)
	refuseOrders(p, http.StatusServiceUnavailable, "7")
	began := time.Now()
	b := &background{fleet: h, looked: true}
	defer b.stopIssuer()
	b.followConfig(t.Context())
	b.earlyOrders.Wait()

	p.faults.Store(nil)
	testkit.WaitFor(t, "the problem to end", func() bool { return h.problems() == "" })
	h.expectNames("a.test", "a.test")
	if orders := p.orders.Load(); orders != 2 || time.Since(began) < 7*time.Second {
		t.Errorf("got %d orders in %v, want 2 that are 7s apart", orders, time.Since(began))
	}
}
