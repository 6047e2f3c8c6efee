package kubernetes

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSharedOutageFavorsNoControlPlane(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		isOutage := func() bool { return time.Since(began)/time.Minute == 1 }

		var refused, hung connection
		go refused.monitor(t.Context(), func(context.Context) error {
			if isOutage() {
				return errors.New("connection refused")
			}
			return nil
		})

		time.Sleep(probeInterval - time.Millisecond)
		go hung.monitor(t.Context(), func(ctx context.Context) error {
			if isOutage() {
				<-ctx.Done()
			}
			return ctx.Err()
		})

		for ; time.Since(began) < 3*time.Minute; time.Sleep(100 * time.Millisecond) {
			synctest.Wait()
			for c, other := range map[*connection]*connection{&refused: &hung, &hung: &refused} {
				up := c.steadilyUp.Load()
				down := c.steadilyDown.Load()
				if down && other.steadilyUp.Load() {
					t.Fatalf("after %v, one control plane would hand over to the other", time.Since(began))
				}
				if time.Since(began)%time.Minute > 22*time.Second && (down != isOutage() || up == down) {
					t.Fatalf("after %v: up = %t and down = %t, want down = %t", time.Since(began), up, down, isOutage())
				}
			}
		}
	})
}
