package validate

import (
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestWritesDoNotWaitForTheValidationsOfPreviews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		validate := func(v *Validator, work func()) {
			_, err := v.Retry(t.Context(), func(v *Validator) (store.Position, error) {
				_, err := v.deferred.cachedResultOrQueue(func() (schema.Object, error) {
					work()
					return schema.Object{}, nil
				})
				return store.Position{}, err
			})
			if err != nil {
				t.Error(err)
			}
		}

		v := New(Options{})
		written := make(chan struct{})
		for range cap(v.slots) {
			go validate(v.ForPreview(), func() { <-written })
		}
		synctest.Wait()

		validate(v, func() { close(written) }) // synctest reports a deadlock if this waits
		synctest.Wait()
	})
}
