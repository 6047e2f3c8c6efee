package failures

import "testing"

func TestCount(t *testing.T) {
	for _, test := range []struct {
		status                     int
		requests, configured, want uint32
	}{
		{500, 3, 0, 3},
		{599, 3, 0, 3},
		{5, 3, 0, 3},
		{503, 3, 1, 2},
		{503, 3, 3, 0},
		{503, 3, 4, 0},
		{200, 3, 0, 0},
		{499, 3, 0, 0},
		{4, 3, 0, 0},
		{600, 3, 0, 0},
	} {
		if got := Count(test.status, test.requests, test.configured); got != test.want {
			t.Errorf("Count(%d, %d, %d) = %d, want %d", test.status, test.requests, test.configured, got, test.want)
		}
	}
}
