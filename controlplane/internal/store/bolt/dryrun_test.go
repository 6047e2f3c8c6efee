package bolt

import (
	"errors"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func TestCloseLetsADryRunRead(t *testing.T) {
	s, err := Open(t.Context(), Options{Path: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}

	closed := make(chan error, 1)
	_, err = s.Update(t.Context(), store.Info{DryRun: true}, func(store.WriteTx) error {
		go func() { closed <- s.Close() }()
		for s.dryRuns.TryRLock() { // until Close waits
			s.dryRuns.RUnlock()
			runtime.Gosched()
		}
		return s.ViewCached(func(store.Tx) error { return nil })
	})
	if err := errors.Join(err, <-closed); err != nil {
		t.Error(err)
	}
}
