package status_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/server/status"
)

func TestPeakFallsOnlyWhenScrapesShrink(t *testing.T) {
	const size = 1 << 20
	samples := make([]byte, size)
	h := status.New(status.Options{State: testState, Metrics: func(b []byte) []byte { return append(b, samples...) }})

	h.Metrics()
	large := h.TakePeak()
	if between := h.TakePeak(); large < size || between != large {
		t.Errorf("TakePeak() = %d and then %d, want the same value of at least %d", large, between, size)
	}

	samples = nil
	h.Metrics()
	if during, after := h.TakePeak(), h.TakePeak(); during != large || after >= size {
		t.Errorf("after a small scrape, TakePeak() = %d and then %d, want %d and then under %d", during, after, large, size)
	}
}
