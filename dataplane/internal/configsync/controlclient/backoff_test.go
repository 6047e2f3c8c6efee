package controlclient

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestBackoff checks that the delay grows with each attempt, resets after a successful session, and is
// longer but bounded after an authentication error.
func TestBackoff(t *testing.T) {
	r := backoff{min: 100 * time.Millisecond, max: time.Second}
	away, refused := errors.New("away"), status.Error(codes.Unauthenticated, "who is that?")
	for _, test := range []struct {
		err   error
		heard bool
		most  time.Duration
	}{
		{away, false, 100 * time.Millisecond},
		{away, false, 200 * time.Millisecond},
		{away, false, 400 * time.Millisecond},
		{away, false, 800 * time.Millisecond},
		{away, false, time.Second},
		{away, false, time.Second},
		{away, true, 100 * time.Millisecond},
		{refused, true, time.Second},
	} {
		if test.heard {
			r.reset()
		}

		shortest, longest, before := time.Hour, time.Duration(0), r
		for range 1000 {
			r = before
			d := r.next(test.err)
			shortest, longest = min(shortest, d), max(longest, d)
		}
		if least := r.min / 2; shortest < least || shortest > least+test.most/4 || longest < test.most*3/4 || longest > least+test.most {
			t.Errorf("%v, heard %t: from %v to %v, want up to %v", test.err, test.heard, shortest, longest, test.most)
		}
	}
}
