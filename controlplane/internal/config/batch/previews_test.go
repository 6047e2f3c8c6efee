package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func TestPreviewsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		previews := NewPreviews()
		finish := make(chan struct{})
		var all sync.WaitGroup
		var large, small atomic.Int32
		start := func(cost int, admitted *atomic.Int32) {
			err := previews.Run(t.Context(), func(ctx context.Context) error {
				if err := previewOf(ctx).charge(cost); err != nil {
					return err
				}
				admitted.Add(1)
				<-finish
				return nil
			})
			if err != nil {
				t.Errorf("Run with cost %d = %v, want nil", cost, err)
			}
		}

		for range 20 {
			all.Go(func() { start(maxSmallCost+1, &large) })
		}
		synctest.Wait()
		for range 20 {
			all.Go(func() { start(maxSmallCost, &small) })
		}
		synctest.Wait()
		if large.Load() != maxLargePreviews || small.Load() != maxSmallPreviews {
			t.Errorf("%d large and %d small previews run, want %d and %d", large.Load(), small.Load(), maxLargePreviews, maxSmallPreviews)
		}

		close(finish)
		all.Wait()
		if taken := len(previews.small.slots) + len(previews.large.slots); taken > 0 {
			t.Errorf("%d slots are still taken, want none", taken)
		}
	})
}

type listingStore struct {
	store.Store
	tx listingTx
}

func (s listingStore) View(_ context.Context, fn func(store.Tx) error) error { return fn(s.tx) }

// listingTx has any number of entities, and calls pause once it has listed them all.
type listingTx struct {
	store.Tx
	pause func()
}

func (tx listingTx) List(_, _ string, limit int, fn func(string, []byte) bool) error {
	for range limit {
		if !fn("", nil) {
			return nil
		}
	}
	tx.pause()
	return nil
}

func TestDumpsQueueByWhatTheyRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const largeSlots = 2
		dumps := NewDumps(largeSlots)
		finish := make(chan struct{})
		var all sync.WaitGroup

		for _, c := range []struct{ entities, want int }{{maxSmallCost + 1, largeSlots}, {maxSmallCost, maxSmallDumps}} {
			var reading atomic.Int64
			pause := func() {
				reading.Add(1)
				<-finish
			}
			s := &Store{Store: listingStore{tx: listingTx{pause: pause}}}
			dump := func(ctx context.Context) error {
				return s.View(ctx, func(tx store.Tx) error { return tx.List("", "", c.entities, func(string, []byte) bool { return true }) })
			}

			for range 10 {
				all.Go(func() {
					if err := dumps.Run(t.Context(), dump); err != nil {
						t.Error(err)
					}
				})
			}
			synctest.Wait()
			if got := int(reading.Load()); got != c.want {
				t.Errorf("%d dumps of %d entities run, want %d", got, c.entities, c.want)
			}
		}

		close(finish)
		all.Wait()
	})
}
