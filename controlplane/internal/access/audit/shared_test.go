package audit_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// failsOnce is a store whose first write fails.
type failsOnce struct {
	store.Store
	failed bool
}

func (s *failsOnce) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	if !s.failed {
		s.failed = true
		return store.Position{}, store.ErrUnavailable
	}
	return s.Store.Update(ctx, info, fn)
}

func TestLogSharedByControlPlanes(t *testing.T) {
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "s.db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	kinds := entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, Extra: plugins.Bundled().Entities()})
	var log *audit.Log
	at := time.Now()
	for range 3 {
		if log, err = audit.New(audit.Options{Store: &failsOnce{Store: st}, Kinds: kinds}); err != nil {
			t.Fatal(err)
		}
		log.RecordRequest(&audit.Request{At: at, Method: "POST"}, 400, "")
		if first, second := log.Flush(t.Context()), log.Flush(t.Context()); !errors.Is(first, store.ErrUnavailable) || second != nil {
			t.Fatal(first, second)
		}
	}
	if page, err := log.Requests(t.Context(), audit.Query{}); err != nil || page.Total != 3 {
		t.Errorf("got %d records of one instant, %v, want 3", page.Total, err)
	}

	const old = `{"kind":"plugins","path":"/key-auths/s3cr3t","entity":"{\"name\":\"http-log\",\"config\":{\"headers\":{\"Authorization\":\"s3cr3t\"}}}"}`
	if _, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
		return tx.PutLocal(audit.KindObjects, "0", []byte(old), nil)
	}); err != nil {
		t.Fatal(err)
	}
	page, err := log.Objects(t.Context(), audit.Query{})
	if text := fmt.Sprint(page.Entries); err != nil || strings.Contains(text, "s3cr3t") || !strings.Contains(text, "Authorization") {
		t.Errorf("a record of an older version: %s, %v", text, err)
	}
}
