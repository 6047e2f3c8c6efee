package catalog_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/plugins"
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

// overtakenStore lets another writer go first in each Update.
type overtakenStore struct {
	store.Store

	overtake func()
}

func (s *overtakenStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	s.overtake()
	return s.Store.Update(ctx, info, fn)
}

func TestExpireKeepsAKeyThatWasJustRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.reopen(catalog.Options{})
		slow := &overtakenStore{w.store, func() {}}
		sweeper, err := catalog.New(t.Context(), catalog.Options{Plugins: plugins.Bundled().Set, Store: slow, Kinds: w.kinds})
		if err != nil {
			t.Fatal(err)
		}
		document := annWithKey(`"k", "ttl": 60, "id": "` + syncedID + `"`)
		w.load(document)
		time.Sleep(time.Hour)
		slow.overtake = func() { w.load(annWithKey(`"k", "expires_at": 4000000000, "id": "` + syncedID + `"`)) }
		err = sweeper.Expire(t.Context())
		if got := w.count("keyauth_credentials"); err != nil || got != 1 {
			t.Errorf("got %d keys (%v), want 1", got, err)
		}
	})
}
