package access_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestDualStackListenerDelaysEachIPv4ClientSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := access.NewThrottle(nil)
		start := time.Now()
		for range 6 {
			throttle.Delay(t.Context(), netip.MustParseAddr("::ffff:192.0.2.1"))
		}
		throttle.Delay(t.Context(), netip.MustParseAddr("::ffff:192.0.2.2"))
		if got, want := time.Since(start), 250*time.Millisecond; got != want {
			t.Errorf("total delay: got %v, want %v", got, want)
		}
	})
}

func TestFullThrottleRemembersAnActiveClient(t *testing.T) {
	throttle := access.NewThrottle(new(clock).now)
	other := netip.MustParseAddr("10.0.0.0")
	var got time.Duration
	for range 6 {
		for range 2100 {
			other = other.Next()
			throttle.RecordFailure(other)
		}
		got, _ = throttle.RecordFailure(netip.IPv6Loopback())
	}
	if want := 250 * time.Millisecond; got != want {
		t.Errorf("sixth failure: got a delay of %v, want %v", got, want)
	}
}
