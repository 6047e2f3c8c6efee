package hub_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

func connectAs(t *testing.T, h *plane, boot string) *hub.Session {
	t.Helper()
	s, err := h.Connect(hub.Hello{NodeID: "n", BootID: boot})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A process with a duplicate node ID is listed under a derived ID. It keeps that ID when it reconnects,
// and is dropped from the list once it is gone.
func TestDuplicateNodeID(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, _ *busyStore) {
		connectAs(t, h, "first")
		clone := connectAs(t, h, "second")
		clone.Close(nil)
		again := connectAs(t, h, "second")
		if clone.NodeID() == "n" || again.NodeID() != clone.NodeID() || h.StatedID(clone.NodeID()) != "n" || len(h.Nodes()) != 2 {
			t.Fatalf("the clone is %s, then %s: %v", clone.NodeID(), again.NodeID(), h.Nodes())
		}
		for _, row := range h.Nodes() {
			if is := row.ID != "n"; is != (row.DuplicateOf == "n") || is != strings.Contains(row.Reason, "same node id") {
				t.Errorf("listed is %v", row)
			}
		}
		again.Close(nil)
		time.Sleep(time.Minute)
		if rows := h.Nodes(); len(rows) != 1 || rows[0].ID != "n" {
			t.Errorf("after the clone has gone: %v", rows)
		}
	})
}

func TestRestartBeforeTheOldConnectionTimesOut(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, _ *busyStore) {
		dead, restarted := connectAs(t, h, "first"), connectAs(t, h, "second")
		time.Sleep(3 * nodelist.BeatInterval)
		dead.Close(io.ErrUnexpectedEOF)
		time.Sleep(2 * nodelist.BeatInterval)
		if !restarted.Ended() {
			t.Fatal("the new process is not asked to take over the id")
		}
		restarted.Close(nil)
		s := connectAs(t, h, "second")
		if rows := h.Nodes(); len(rows) != 1 || rows[0].ID != "n" || !rows[0].Connected() || s.Process() != restarted.Process() {
			t.Errorf("process %s, before %s: %v", s.Process(), restarted.Process(), rows)
		}
	})
}

func TestClonesAreBoundedAndEvictedTogether(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, _ *busyStore) {
		var sessions []*hub.Session
		for i := range 1 + 128 {
			sessions = append(sessions, connectAs(t, h, fmt.Sprint(i)))
		}
		if _, err := h.Connect(hub.Hello{NodeID: "n", BootID: "one more"}); !errors.Is(err, nodelist.ErrDuplicate) || h.Connected() != len(sessions) {
			t.Errorf("%d are connected, and one more gets %v", h.Connected(), err)
		}
		h.Evict("n", "revoked", 0)
		for i, s := range sessions {
			if !s.Ended() {
				t.Errorf("session %d goes on", i)
			}
		}
	})
}
