package ops

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// backupWithUsage returns the settings of a prefix whose ledger has one request, and its backup.
func backupWithUsage(t *testing.T) (*settings.Settings, []byte) {
	t.Helper()
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Args: []string{"--prefix", t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	st, err := state.Open(t.Context(), s, nil)
	if err != nil {
		t.Fatal(err)
	}
	ledger := state.NewFileLedger(s, nil, hclog.NewNullLogger())
	count := usage.Count{Consumer: uuid.New(), LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}}
	var backup bytes.Buffer
	err = errors.Join(
		ledger.Usage.Add(t.Context(), usage.Batch{Source: "node", Sequence: 1, Counts: []usage.Count{count}}),
		ledger.Close(), st.Close(), Backup(t.Context(), s, stdio, &backup),
	)
	if err != nil {
		t.Fatal(err)
	}
	return s, backup.Bytes()
}

func writeTemporary(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBackupWithABadLedgerChangesNothing(t *testing.T) {
	s, whole := backupWithUsage(t)
	storeSize := int(binary.BigEndian.Uint64(whole[len(whole)-footerSize:]))
	changed := func(at int) []byte {
		b := bytes.Clone(whole)
		b[at]++
		return b
	}

	storeFile := filepath.Join(s.Path("prefix"), state.StoreFile)
	before, _ := os.ReadFile(storeFile)
	for name, test := range map[string]struct {
		backup []byte
		want   error
	}{
		"cut after the store": {whole[:storeSize], store.ErrDamaged},
		"cut in the ledger":   {whole[:storeSize+20], store.ErrDamaged},
		"cut in the footer":   {whole[:len(whole)-1], store.ErrDamaged},
		"changed":             {changed(storeSize + 40), store.ErrDamaged},
		"newer":               {changed(markEnd - 1), store.ErrNewer},
	} {
		path := writeTemporary(t, test.backup)
		if err := Restore(t.Context(), s, path, RestoreOptions{}, io.Discard); !errors.Is(err, test.want) {
			t.Errorf("%s: Restore() = %v, want %v", name, err, test.want)
		}
		if err := Verify(t.Context(), s, path, false, io.Discard); err == nil {
			t.Errorf("%s: Verify() = nil, want an error", name)
		}
	}

	if after, _ := os.ReadFile(storeFile); !bytes.Equal(before, after) {
		t.Error("the store has changed")
	}
}

func TestRestoreReplacesADamagedLedger(t *testing.T) {
	s, backup := backupWithUsage(t)
	if err := os.WriteFile(state.LedgerPath(s), make([]byte, 1<<15), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Backup(t.Context(), s, stdio, io.Discard); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("Backup() = %v, want %v", err, store.ErrDamaged)
	}
	var notices strings.Builder
	if err := Restore(t.Context(), s, writeTemporary(t, backup), RestoreOptions{}, &notices); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(notices.String(), "usage.db.damaged") {
		t.Errorf("got the notices %q, want the damaged file's new name", &notices)
	}
	ledger := state.NewFileLedger(s, nil, hclog.NewNullLogger())
	defer func() { _ = ledger.Close() }()
	if rows, err := ledger.Usage.Top(t.Context(), usage.Query{From: usage.Today() - 1, To: usage.Today()}); err != nil || len(rows) != 1 {
		t.Errorf("Top() = %v, %v, want one row", rows, err)
	}
}
