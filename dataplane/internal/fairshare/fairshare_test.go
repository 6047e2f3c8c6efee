package fairshare

import "testing"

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
