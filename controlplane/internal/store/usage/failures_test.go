package usage

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// pickyLedger stores only batches without counts.
type pickyLedger struct{ Ledger }

func (pickyLedger) Add(_ context.Context, b Batch) error {
	if len(b.Counts) > 0 {
		return errors.New("full")
	}
	return nil
}

func TestFailureEndsWithItsSourcesSuccessOrSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		l := f.Watch(pickyLedger{})
		_ = l.Add(t.Context(), Batch{Source: "a", Counts: []Count{{LastUsed: Day(9).Unix()}, {LastUsed: Day(7).Unix()}}})
		_ = l.Add(t.Context(), Batch{Source: "b", Counts: []Count{{LastUsed: Day(8).Unix()}}})
		for _, c := range []struct {
			stored string
			want   Day
		}{{"c", 7}, {"a", 8}} {
			_ = l.Add(t.Context(), Batch{Source: c.stored})
			if got := f.Earliest(); got == nil || got.FirstDay != c.want {
				t.Errorf("after a batch of %s: Earliest() = %+v, want day %d", c.stored, got, c.want)
			}
		}

		time.Sleep(failureLife + time.Second)
		if got := f.Earliest(); got != nil {
			t.Errorf("Earliest() = %+v after a silence, want nil", got)
		}
	})
}
