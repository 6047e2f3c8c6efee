package quotareset_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/quotareset"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

func TestLogKeepsTheLastResetOfExistingConsumers(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	st, err := bolt.Open(ctx, bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()

	log := &quotareset.Log{Store: st}
	before, err := st.Update(ctx, store.Info{}, func(tx store.WriteTx) error { return tx.Put("consumers", "kept", []byte("{}"), nil) })
	if err := errors.Join(err, log.Add(ctx, "kept"), log.Add(ctx, "deleted"), log.Add(ctx, "kept")); err != nil {
		t.Fatal(err)
	}

	all, err := log.After(ctx, "")
	if err != nil || len(all) != 2 || all[1].Consumer != "kept" {
		t.Fatalf("After() = %v, %v, want deleted and kept", all, err)
	}

	if err := log.Prune(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := log.After(ctx, all[0].ID); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("After(a pruned reset) = %v, want ErrNotFound", err)
	}
	if later, err := log.After(ctx, all[1].ID); err != nil || len(later) != 0 {
		t.Errorf("After(the newest reset) = %v, %v, want none", later, err)
	}

	if after, _ := st.Position(); after != before {
		t.Errorf("position = %v, want still %v", after, before)
	}
}
