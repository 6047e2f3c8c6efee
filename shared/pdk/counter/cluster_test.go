package counter

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// outageHost is one of three nodes, whose control plane can be stopped.
type outageHost struct {
	*testHost
	control outageControl
}

func (h *outageHost) Control() pdk.Control { return &h.control }

type outageControl struct {
	pdk.Control
	down atomic.Bool
}

func (c *outageControl) Lease(ctx context.Context, requests []pdk.LeaseRequest) ([]pdk.LeaseGrant, error) {
	if c.down.Load() {
		return nil, pdk.ErrControlPlaneUnreachable
	}
	grants, err := c.Control.Lease(ctx, requests)
	grants[0].Nodes = 3
	return grants, err
}

// A node admits a third of what remains, asks the client to retry soon, and charges nothing for the refusals.
func TestShareInOutage(t *testing.T) {
	take := func(s Store, u *Usage) bool {
		u.Penalty = true
		return s.Take(u) == nil && !u.Denied
	}
	readAndAdd := func(s Store, u *Usage) bool {
		if s.Read(u) != nil || u.Windows[0].Exhausted() {
			return false
		}
		u.Windows[0].Amount = 1
		s.Add(u)
		return true
	}
	for _, c := range []struct {
		name    string
		sliding bool
		admit   func(Store, *Usage) bool
	}{
		{"fixed", false, take},
		{"sliding", true, take},
		{"amounts", false, readAndAdd},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &outageHost{testHost: newHosts(t, 1)[0]}
				h.control.Control = h.testHost.Control()
				s := Open(h, Options{Strategy: Cluster})
				limits := []Limit{Every(3600, 90, c.sliding)}
				send := func(requests int) (admitted int, reset int64) {
					for range requests {
						u := NewUsage(kindHeader+"a", limits, time.Now())
						if c.admit(s, u) {
							admitted++
						}
						reset = u.Reset(&u.Windows[0])
						synctest.Wait()
					}
					return admitted, reset
				}
				send(30)
				h.control.down.Store(true)
				if admitted, reset := send(100); admitted != 20 || reset != shareRetrySeconds {
					t.Errorf("admitted %d in the outage with a reset in %ds, want 20 and %ds", admitted, reset, shareRetrySeconds)
				}
				h.control.down.Store(false)
				time.Sleep(time.Second)
				if admitted, reset := send(100); admitted != 40 || reset <= shareRetrySeconds {
					t.Errorf("admitted %d afterwards with a reset in %ds, want 40 and the rest of the window", admitted, reset)
				}
			})
		})
	}
}
