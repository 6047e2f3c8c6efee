package catalog_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestRunDeletesEveryExpiredKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.reopen(catalog.Options{})
		ann := w.insert("consumers", schema.Object{"username": "ann"})
		for _, ttl := range []int64{1, 1, 60, 0} {
			w.insert("keyauth_credentials", schema.Object{"consumer": ref(ann), "ttl": ttl})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		if err := w.Run(ctx); err != nil {
			t.Fatal(err)
		}
		counts, err := w.Counts(t.Context())
		if got := counts["keyauth_credentials"]; err != nil || got != 2 {
			t.Errorf("got %d stored keys (%v), want 2", got, err)
		}
	})
}
