package declarative

import "testing"

func TestGCPercentFallsAsTheHeapGrows(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, 8 << 20: 100, 16 << 20: 50, 40 << 20: 20, 4 << 30: 20} {
		if got := gcPercentFor(live); got != want {
			t.Errorf("GOGC is %d with a live heap of %d bytes, want %d", got, live, want)
		}
	}
}
