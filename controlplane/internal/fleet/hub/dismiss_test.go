package hub_test

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

// The list dismisses sessions while they report to it, and neither waits for the other's lock.
func TestEvictionDuringReports(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		head := st.put(t, "one")
		st.positions <- head
		synctest.Wait()

		var work sync.WaitGroup
		for i := range 200 {
			s := join(t, h, hub.Hello{})
			reason := "revoked " + strconv.Itoa(i)
			work.Go(func() {
				defer s.Close(nil)
				for {
					d, err := s.Next(t.Context(), nil)
					if err != nil {
						t.Errorf("Next() = %v, want a goodbye", err)
						return
					}
					if d.Goodbye != nil {
						if d.Goodbye.Reason != reason {
							t.Errorf("Goodbye.Reason = %q, want %q", d.Goodbye.Reason, reason)
						}
						return
					}
					s.Sent(d)
					s.Applied(head, 0, nil, nil)
				}
			})

			work.Go(func() {
				h.Evict(s.NodeID(), reason, 0)
				if !s.Ended() {
					t.Error("Ended() = false after Evict returned, want true")
				}
			})
		}

		work.Wait()
		if got := h.Connected(); got != 0 {
			t.Errorf("Connected() = %d, want 0", got)
		}
	})
}

// What a session reports after the node has reconnected does not change the node.
func TestReplacedSessionIsIgnored(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		head := st.put(t, "one")
		st.positions <- head
		synctest.Wait()
		old := connectAs(t, h, "boot")
		if _, err := old.Next(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		connectAs(t, h, "boot")
		if !old.Ended() {
			t.Error("Ended() = false for a replaced session, want true")
		}
		old.Applied(head, 0, nil, nil)
		old.Beat([]byte(`{"draining":true}`))
		old.Close(nil)
		got := h.Statuses()
		if len(got) != 1 || got[0].State != nodelist.Syncing || got[0].Leaving {
			t.Errorf("Statuses() = %+v, want one node that is syncing and not leaving", got)
		}
	})
}
