package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// maxClockWait bounds how long Restore waits for a clock that is behind the generation.
const maxClockWait = 3 * time.Second

// stdio is the file name for standard input or output.
const stdio = "-"

// Backup copies the store and the ledger to a new file, or to out for "-". It goes through the running control plane
// without interrupting it, or opens the store of a stopped one. An incomplete file is removed, also
// when ctx is canceled.
func Backup(ctx context.Context, s *settings.Settings, file string, out io.Writer) error {
	var from io.ReadCloser
	client, err := local.Dial(ctx, s.Path("prefix"))
	switch {
	case err == nil:
		defer client.Close()
		if from, err = client.Get(ctx, localBackup); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	case errors.Is(err, local.ErrNotRunning):
		if from, err = openOfflineBackup(ctx, s); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	default:
		return fmt.Errorf("backup: %w", err)
	}

	if file == stdio {
		if _, err = io.Copy(out, from); err != nil {
			err = fmt.Errorf("backup: the output is incomplete: %w", explainCutOff(err))
		}
		return errors.Join(err, from.Close())
	}

	err = atomicfile.CreateFunc(file, 0o600, func(w io.Writer) error {
		if _, err := io.Copy(w, from); err != nil {
			return explainCutOff(err)
		}
		return nil
	})
	if err = errors.Join(err, from.Close()); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	return nil
}

// explainCutOff says where the cause is if a running control plane has aborted the backup.
func explainCutOff(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w; see the control plane's log", err)
	}
	return err
}

// openOfflineBackup streams a backup from the store of a stopped control plane.
func openOfflineBackup(ctx context.Context, s *settings.Settings) (io.ReadCloser, error) {
	if err := state.Require(ctx, s); err != nil {
		return nil, err
	}

	opened, closeStore, err := openToBackUp(ctx, s)
	if err != nil {
		return nil, err
	}

	reader, writer := io.Pipe()
	stop := context.AfterFunc(ctx, func() { _ = reader.CloseWithError(context.Cause(ctx)) })
	done := make(chan error, 1)
	go func() {
		_, err := writeBackup(ctx, writer, opened, state.StoppedLedger(s))
		_ = writer.CloseWithError(err)
		done <- closeStore()
	}()

	return readCloser{reader, func() error {
		stop()
		return errors.Join(reader.Close(), <-done)
	}}, nil
}

// readCloser is a reader with a custom Close.
type readCloser struct {
	io.Reader
	close func() error
}

// Close implements io.Closer.
func (c readCloser) Close() error { return c.close() }

// RestoreOptions holds the command-line options of "restore".
type RestoreOptions struct {
	// KeepIdentity keeps the replaced store's identity.Snapshot, and discards the backup's.
	KeepIdentity bool
}

// Restore replaces the store with a backup file, or with standard input for "-". It increments the
// store's generation number, so that data planes accept the restored configuration although its
// revision is older. The next start takes the cluster CA and certificate from the restored store. The
// backup's usage and quotas are merged into the ledger. The control plane must be stopped. An interrupted
// restore can be repeated. What happened to the cluster's identity and the ledger is written to notices.
func Restore(ctx context.Context, s *settings.Settings, file string, o RestoreOptions, notices io.Writer) error {
	prefix := s.Path("prefix")
	if err := os.MkdirAll(prefix, 0o750); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	in, err := openSeekable(file, prefix)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	defer func() { _ = in.Close() }()

	backup, err := readBackup(ctx, in)
	if err != nil {
		return fmt.Errorf("restore: read the backup: %w", err)
	}

	backend, err := state.Backend(s, nil)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	own, err := readReplaced(ctx, s)
	if err != nil && o.KeepIdentity { // otherwise, an unreadable store may be the reason for the restore
		return fmt.Errorf("restore: --keep-identity: read the current store: %w", err)
	}
	record, err := state.OpenRecord(s)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}

	var theirs identity.Snapshot
	restored, err := backend.Restore(ctx, backup.store, store.Replacing(record.Lineage()), func(tx store.WriteTx) (err error) {
		theirs, err = identity.ReadSnapshot(tx)
		if err == nil && own.HasKeyOf(theirs) {
			err = own.writeLedgerKeys(tx)
		}
		if err != nil || !o.KeepIdentity {
			return err
		}
		return own.Write(tx)
	})
	if err != nil {
		return err
	}

	if !state.Shared(s) {
		if _, err = state.DropSecondStore(s); err != nil { // or 0.12.0 could return to the other store, and so undo the restore
			return fmt.Errorf("restore: %w", err)
		}
	}

	_, _ = io.WriteString(notices, identityNotice(prefix, own.CAKey, theirs.CAKey, o.KeepIdentity)) // the restore must finish
	if o.KeepIdentity {
		if err = state.Compact(ctx, s); err != nil {
			return fmt.Errorf("restore: the store is restored, but its free pages may have the backup's keys; repeat the command: %w", err)
		}
	}

	ledgerErr := restoreLedger(ctx, s, backup, !o.KeepIdentity || own.HasKeyOf(theirs), notices)
	if err = state.RestoreOwner(prefix); err != nil {
		return fmt.Errorf("restore: change the store's owner to the control plane's user: %w", err)
	}
	if err = identity.PreferStoredPairs(prefix); err != nil {
		return fmt.Errorf("restore: the store is restored, but the keys in the prefix may prevent a start; repeat the command: %w", err)
	}
	if ledgerErr != nil {
		return fmt.Errorf("restore: the store is restored, but not usage and quotas; repeat the command: %w", ledgerErr)
	}

	// A generation is the Unix time plus one. Once the clock has reached it, the next restore gets a
	// higher one even if this store is lost too.
	time.Sleep(min(time.Until(time.Unix(int64(restored.Generation), 0)), maxClockWait))
	return nil
}
