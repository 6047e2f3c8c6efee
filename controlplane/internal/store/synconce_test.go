package store

import (
	"context"
	"errors"
	"testing"
)

type unreliableStore struct {
	Store
	syncErr, unavailable error
}

func (s *unreliableStore) Sync(context.Context) (Position, error) { return Position{}, s.syncErr }

func (s *unreliableStore) Health() Health { return Health{Unavailable: s.unavailable} }

func TestSyncOnceHidesNoFailure(t *testing.T) {
	ctx, end := WithOneSync(t.Context())
	defer end()
	ctx, cancel := context.WithCancel(ctx)
	check := func(when string, s unreliableStore, want error) {
		t.Helper()
		if err := SyncOnce(ctx, &s); !errors.Is(err, want) {
			t.Errorf("SyncOnce %s = %v, want %v", when, err, want)
		}
	}

	check("at first", unreliableStore{syncErr: ErrUnavailable}, ErrUnavailable)
	check("after a failure", unreliableStore{syncErr: ErrUnavailable}, ErrUnavailable)
	check("after a recovery", unreliableStore{}, nil)
	check("after a success", unreliableStore{syncErr: ErrUnavailable}, nil)
	check("in a known outage", unreliableStore{syncErr: ErrUnavailable, unavailable: ErrUnavailable}, ErrUnavailable)
	cancel()
	check("of a canceled request", unreliableStore{}, context.Canceled)
}
