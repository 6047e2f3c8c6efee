package hub_test

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
)

func TestOnlyNodesThatMayStillServeAreMissing(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, _ *plane, st *busyStore) {
		h, stop := startHub(t, st.Store)
		wantMissing := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, n := range h.Nodes() {
				if n.Missing {
					got = append(got, n.Hostname)
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}

		join(t, h, hub.Hello{Hostname: "stopped"}).Close(io.EOF)
		join(t, h, hub.Hello{Hostname: "killed"}).Close(io.ErrUnexpectedEOF)
		join(t, h, hub.Hello{Hostname: "running"})
		wantMissing("at first", "killed")

		stop()
		h, stop = startHub(t, st.Store)
		wantMissing("after a restart", "killed", "running")

		stop()
		time.Sleep(time.Hour)
		h, stop = startHub(t, st.Store)
		defer stop()
		wantMissing("after a long outage", "running")

		time.Sleep(15 * time.Minute)
		wantMissing("in the end")
	})
}
