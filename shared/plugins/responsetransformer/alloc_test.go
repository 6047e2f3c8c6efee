//go:build !race

package responsetransformer_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/responsetransformer"
)

// The buffers for a body are reused, so editing it allocates much less than one copy of it.
func TestBodyAllocations(t *testing.T) {
	const runs, maxBytes = 200, 4 << 10
	p := pdktest.Build(t, pdktest.Options{Plugin: responsetransformer.Plugin, Config: removal})
	body, x := padded(`{"secret":1,"pad":"`, `"}`, 30_000), new(pdk.Exchange)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	testing.AllocsPerRun(runs, func() {
		x.Reset()
		x.Response.Header.Add("Content-Type", "application/json")
		x.Response.Body, x.Response.ContentLength = strings.NewReader(body), int64(len(body))
		if err := p.Phases.HeaderFilter(x); err != nil {
			t.Fatal(err)
		}
		if out, err := p.Phases.BodyFilter(x, x.Response.Buffered, true); err != nil || len(out) != len(body)-len(`"secret":1,`) {
			t.Fatalf("got %d bytes, %v", len(out), err)
		}
	})
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / runs; got > maxBytes {
		t.Errorf("%d bytes allocated per response, want at most %d", got, maxBytes)
	}
}
