package ops

import (
	"context"
	"fmt"
	"io"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/quotareset"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

const (
	ledgerMissing  = "The backup has no usage or quotas, because an earlier release made it, or it is a copy of the store's file.\n"
	windowsOmitted = "Quotas were not restored: only the cluster that made the backup has the key to their names.\n"
)

// replacedStore is what a restore may keep of the store that it replaces.
type replacedStore struct {
	identity.Snapshot

	// The ledger keeps its later counts. They need the resets to name their counters, and the names of the
	// consumers that the backup lacks.
	resets []quotareset.Reset
	names  consumerdata.DeletedNames
}

func (r *replacedStore) readLedgerKeys(tx store.Tx) (err error) {
	if r.resets, err = quotareset.ReadAll(tx); err != nil {
		return err
	}
	r.names, err = consumerdata.ReadAllNames(tx)
	return err
}

func (r *replacedStore) writeLedgerKeys(tx store.WriteTx) error {
	if err := quotareset.Merge(tx, r.resets); err != nil {
		return err
	}
	return r.names.SaveMissing(tx)
}

// restoreLedger merges the backup's ledger into the configured one. sameKey says whether the restored store has
// the key with which the backup's windows are hashed.
func restoreLedger(ctx context.Context, s *settings.Settings, backup *backupFile, sameKey bool, notices io.Writer) error {
	aside, err := state.SetAsideDamagedLedger(ctx, s)
	if err != nil {
		return err
	}
	if aside != "" {
		_, _ = fmt.Fprintf(notices, "Warning: the ledger of usage and quotas was damaged, and is now %s.\n", aside)
	}

	if err := state.MoveLedger(ctx, s); err != nil {
		return err
	}
	if backup.ledger == nil {
		_, _ = io.WriteString(notices, ledgerMissing)
		return nil
	}

	omitted := false
	err = state.MergeLedger(ctx, s, func(ctx context.Context, fn func(*state.LedgerPart) error) error {
		return backup.exportLedger(ctx, func(p *state.LedgerPart) error {
			if !sameKey && len(p.Windows) > 0 {
				omitted = true
				p.Windows = nil
			}
			return fn(p)
		})
	})
	if omitted {
		_, _ = io.WriteString(notices, windowsOmitted)
	}
	return err
}
