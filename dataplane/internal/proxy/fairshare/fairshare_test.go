package fairshare

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHungServicesLeaveRoom(t *testing.T) {
	for _, c := range []struct{ capacity, tunnels, hungServices, wantActive int64 }{
		{76, 0, 1, 58},
		{3276, 0, 1, 2458},
		{3276, 0, 3, 3226},
		{3276, 2500, 1, 3083},
		{100_000, 0, 1, 75_001},
	} {
		var p Pool
		p.SetCapacity(c.capacity)
		var healthy Usage
		healthy.Open.Add(c.tunnels)
		p.Active.Add(c.tunnels)
		for range c.hungServices {
			var hung Usage
			for p.MayOpen(&hung) && p.MayWait(&hung) {
				hung.Open.Add(1)
				hung.Waiting.Add(1)
				p.Active.Add(1)
			}
		}
		if got := p.Active.Load(); got != c.wantActive {
			t.Errorf("%+v: %d requests are in flight", c, got)
		}
		if !p.MayOpen(&healthy) || !p.MayWait(&healthy) {
			t.Errorf("%+v: the healthy service is refused", c)
		}
	}
}

func TestBusyServiceIsNotTakenForHung(t *testing.T) {
	for _, c := range []struct {
		name      string
		responses int
		silence   time.Duration
		low, high int64
	}{
		{"busy", 20_000, 0, 5626, 5626},
		{"busy a second ago", 20_000, time.Second, 5626, 5626},
		{"hung for two seconds", 20_000, 2 * time.Second, 4501, 4501},
		{"mostly hung", 20, 0, 4501, 4581},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p Pool
			p.SetCapacity(6000)
			var u, other Usage
			for range c.responses {
				u.Responses.Add()
			}

			time.Sleep(c.silence)
			for p.MayOpen(&u) && p.MayWait(&u) {
				u.Open.Add(1)
				u.Waiting.Add(1)
				p.Active.Add(1)
			}

			if got := p.Active.Load(); got < c.low || got > c.high {
				t.Errorf("%s: %d requests are in flight, want %d to %d", c.name, got, c.low, c.high)
			}
			if !p.MayOpen(&other) || !p.MayWait(&other) {
				t.Errorf("%s: another service is refused", c.name)
			}
		})
	}
}

type countedTunnel struct{ aborted *int }

func (c *countedTunnel) Abort() { *c.aborted++ }

func TestShedTakesFromTheLargestService(t *testing.T) {
	var tunnels Tunnels
	var small, large int
	for aborted, count := range map[*int]int{&small: 3, &large: 10} {
		service := new(Usage)
		for range count {
			tunnels.Add(&countedTunnel{aborted}, service)
		}
	}
	for _, want := range []int{4, 5, 5} {
		tunnels.Shed(4, 8)
		if small != 0 || large != want {
			t.Errorf("aborted %d and %d tunnels, want 0 and %d", small, large, want)
		}
	}
}
