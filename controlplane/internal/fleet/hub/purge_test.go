package hub_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
)

// Neither short-lived nodes nor longer-lived ones with large rows fill the node list. Real nodes stay
// listed.
func TestFakeNodesDoNotFillTheList(t *testing.T) {
	labels := map[string]string{}
	for i := range 64 {
		labels[fmt.Sprint(i)] = strings.Repeat("x", 250)
	}

	for name, c := range map[string]struct {
		stay int64
		most int
	}{"for a moment": {1, 250}, "for a while": {600, 1000}} {
		t.Run(name, func(t *testing.T) {
			var clock atomic.Int64 // seconds
			f := newFleet(t, 3, func() time.Time { return time.Unix(1_800_000_000+clock.Load(), 0) })
			clock.Add(3600)
			for _, s := range f.sessions {
				s.MarkSeen()
				s.Close(nil)
			}

			last := ""
			for range 20 {
				var made []*hub.Session
				for range 100 {
					last = uuid.New().String()
					s, err := f.hub.Connect(hub.Hello{NodeID: last, BootID: "b", Labels: labels})
					if err != nil {
						t.Fatal(err)
					}
					made = append(made, s)
				}
				clock.Add(c.stay)
				for _, s := range made {
					s.Close(nil)
				}
			}

			rows := f.hub.Nodes()
			if len(rows) > c.most {
				t.Errorf("%d nodes are listed after two thousand came and went", len(rows))
			}

			listed := map[any]bool{}
			for _, row := range rows {
				listed[row.ID] = true
			}
			for i, s := range f.sessions {
				if !listed[s.NodeID()] {
					t.Errorf("node %d, which was there for an hour, is not listed", i)
				}
			}
			if !listed[last] {
				t.Error("the last one is not listed")
			}
		})
	}
}

// When memory is short, the unhealthy-target reports of disconnected nodes are dropped before the nodes
// themselves.
func TestReportsOfDisconnectedNodesAreBounded(t *testing.T) {
	var clock atomic.Int64 // seconds
	f := newFleet(t, 201, func() time.Time { return time.Unix(1_800_000_000+clock.Load(), 0) })
	target := `{"detail":"` + strings.Repeat("x", 250) + `"}`
	report := []byte(`{"balancer":{"troubles":[` + strings.Repeat(target+",", 900) + target + `]}}`)
	for _, s := range f.sessions {
		s.Beat(report)
	}
	clock.Add(3600)
	for _, s := range f.sessions {
		s.MarkSeen()
		s.Close(nil)
	}
	rows, kept := f.hub.Nodes(), 0
	for _, row := range rows {
		if row.Report.Balancer != nil {
			kept++
		}
	}
	if len(rows) != 201 || kept == 0 || kept > 150 {
		t.Errorf("%d nodes are listed, %d with what they have told", len(rows), kept)
	}
}
