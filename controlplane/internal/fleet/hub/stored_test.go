package hub_test

import (
	"context"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
)

func TestNewNodeCountsAfterCrash(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, _ *plane, st *busyStore) {
		crashed, stop := startHub(t, st.Store)
		defer stop()
		join(t, crashed, hub.Hello{}).AwaitStored(t.Context())
		restarted, stopRestarted := startHub(t, st.Store)
		defer stopRestarted()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if got, _ := restarted.Wait(ctx, st.put(t, "one"), mustParseWaitSpec(t, "all")); got.Total != 1 {
			t.Errorf("applied on %d/%d, want 0/1", got.Applied, got.Total)
		}
	})
}
