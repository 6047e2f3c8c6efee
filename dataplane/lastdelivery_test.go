package dataplane

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
)

func TestOnlyTheGracePeriodLimitsTheLastDelivery(t *testing.T) {
	const unlimited = -1
	for _, c := range []struct {
		grace, progressFor, want time.Duration
		cause                    error
	}{
		{2 * time.Second, 0, 3 * time.Second, errGraceEnded},
		{40 * time.Second, 0, 41 * time.Second, errGraceEnded},
		{40 * time.Second, time.Hour, 41 * time.Second, errGraceEnded},
		{5 * time.Minute, 0, 301 * time.Second, errGraceEnded},
		{unlimited, 0, time.Minute, errNoProgress},
		{unlimited, 90 * time.Second, 150 * time.Second, errNoProgress},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			progress := func() [2]uint64 { return [2]uint64{uint64(min(time.Since(began), c.progressFor))} }
			var cause error
			group := lifecycle.Group{StopTimeout: c.grace}
			group.Add(lifecycle.Actor{
				Name:    "delivery",
				Execute: func() error { return nil },
				Interrupt: func(grace context.Context) {
					ctx, release := deliveryContext(grace, progress)
					defer release()
					<-ctx.Done()
					cause = context.Cause(ctx)
				},
			})

			err := group.Run(t.Context())
			if took := time.Since(began); err != nil || took != c.want || !errors.Is(cause, c.cause) {
				t.Errorf("%+v: ended after %v by %v, %v", c, took, cause, err)
			}
		})
	}
}
