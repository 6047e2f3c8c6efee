package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
		if large.Load() != maxRunningLarge || small.Load() != maxRunningSmall {
			t.Errorf("%d large and %d small previews run, want %d and %d", large.Load(), small.Load(), maxRunningLarge, maxRunningSmall)
		}

		close(finish)
		all.Wait()
		if taken := len(previews.small.slots) + len(previews.large.slots); taken > 0 {
			t.Errorf("%d slots are still taken, want none", taken)
		}
	})
}
