package pace_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/scripts/bench/pace"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestRunKeepsRateAndCountsDelays checks that a load keeps its rate, and that requests delayed by a
// slow response count as slow.
func TestRunKeepsRateAndCountsDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = 100 * time.Millisecond
		n := 0
		load := pace.Load{Connections: 1, Send: func(context.Context) error {
			n++
			if n == 5 {
				time.Sleep(stall) // delay one response
			}
			return nil
		}}

		const interval = 10 * time.Millisecond
		took, err := load.Run(t.Context(), 1/interval.Seconds(), 30*interval)
		if err != nil {
			t.Fatal(err)
		}
		if len(took) < 28 || len(took) > 30 {
			t.Errorf("%d calls in 30 periods", len(took))
		}

		late := 0
		for _, d := range took {
			if d > stall/2 {
				late++
			}
		}
		if late < 4 {
			t.Errorf("%d calls were late", late)
		}
		if slowest := slices.Max(took); slowest < stall {
			t.Errorf("the slowest took %v", slowest)
		}
	})
}

// TestRateAt checks that the rate found raises CPU utilization, and that an unexpected status is an
// error.
func TestRateAt(t *testing.T) {
	testkit.Integration(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	load := pace.Load{Address: server.Listener.Addr().String(), Path: "/", Connections: 4}
	rate, busy, err := load.RateAt(t.Context(), 0.5)
	if err != nil || rate <= 0 || busy <= 0 || busy > 1 {
		t.Errorf("rate %v makes the machine busy to %v, %v", rate, busy, err)
	}
	load.Path = "/absent"
	if _, _, err := load.RateAt(t.Context(), 0.5); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("what is not found: %v", err)
	}
}
