package hub_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/release"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func wantState(t *testing.T, h *plane, when, want string) {
	t.Helper()
	row := h.Nodes()[0].JSON()
	state := nodelist.State(row["state"].(string))
	if got := fmt.Sprint(state, " ", row["sync_status"]); got != want || state.Stuck() != (row["reason"] != nil) || h.Stats().States[state] != 1 {
		t.Errorf("%s: got %s with reason %v, want %s", when, got, row["reason"], want)
	}
}

func TestNodeThatOnlySendsHeartbeatsStalls(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		s := join(t, h, hub.Hello{Position: st.write(t, "services", "a", "{}")})
		time.Sleep(time.Hour)
		for i := range 3 { // neither an idle hour nor further writes affect the timer
			st.write(t, "services", fmt.Sprint(i), "{}")
			wantState(t, h, "shortly after a write", "syncing normal")
			time.Sleep(11 * time.Second)
			s.Beat(nil)
		}
		wantState(t, h, "after 33 s", "stalled unknown")
		applyNext(t, s, nil)
		wantState(t, h, "after an acknowledgment", "applied normal")
	})
}

func TestReconnectingDoesNotResetStallTimer(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		st.write(t, "services", "a", "{}")
		for i, want := range []string{"syncing normal", "syncing normal", "stalled unknown"} {
			s, err := h.Connect(hub.Hello{NodeID: "n", BootID: fmt.Sprint(i)})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(11 * time.Second)
			wantState(t, h, fmt.Sprint("connection ", i), want)
			s.Close(nil)
			time.Sleep(time.Minute)
		}
	})
}

func TestRejectingNodeIsNotNormal(t *testing.T) {
	for want, why := range map[string][]heldback.Refusal{
		"refused unknown":                 nil,
		"refused plugin_set_incompatible": {{Kind: "plugins", Field: "name", Message: "missing"}},
	} {
		withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
			first, second := st.write(t, "services", "a", "{}"), st.write(t, "services", "b", "{}")
			join(t, h, hub.Hello{Position: first, Refused: second, Refusals: why})
			wantState(t, h, "after a rejection", want)
		})
	}
}

func TestRelease(t *testing.T) {
	for _, c := range []struct {
		name            string
		change          func(p *store.Position)
		force, released bool
	}{
		{name: "current", change: func(*store.Position) {}, force: true},
		{name: "later revision", change: func(p *store.Position) { p.Revision += 5 }, released: true},
		{name: "later generation", change: func(p *store.Position) { p.Generation = 1 << 40 }, released: true},
		{name: "impossible generation", change: func(p *store.Position) { p.Generation = math.MaxUint64 }},
		{name: "other store", change: func(p *store.Position) { p.Lineage = "other" }},
		{name: "other store with force", change: func(p *store.Position) { p.Lineage = "other" }, force: true, released: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet(t, 0, nil)
			head, err := f.store.Position()
			if err != nil {
				t.Fatal(err)
			}

			hello := hub.Hello{Position: head}
			if c.change(&hello.Position); hello.Position.Lineage != head.Lineage {
				hello.Refused = head
			}
			s := join(t, f.hub, hello)
			if _, err := s.Greet(); err != nil {
				t.Fatal(err)
			}

			r, err := release.Run(t.Context(), f.store, f.hub.Statuses(), release.Request{Force: c.force})
			foreign := hello.Refused == head && !c.force
			if err != nil || slices.Contains(r.Released, s.NodeID()) != c.released || (r.Position != head) != c.released ||
				slices.Contains(r.Foreign, s.NodeID()) != foreign {
				t.Fatalf("got %+v, %v", r, err)
			}

			if c.released {
				applyNext(t, s, nil)
				if got := f.hub.Statuses()[0].Position; got != r.Position {
					t.Errorf("the node is at %+v, want %+v", got, r.Position)
				}
			}
		})
	}
}
