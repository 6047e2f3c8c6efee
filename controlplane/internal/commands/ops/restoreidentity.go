package ops

import (
	"context"
	"os"
	"path/filepath"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

const (
	identityKept = `Kept this cluster's identity: its CA, shared certificate, join tokens and nodes.
Admin tokens, users and roles are the backup's; "admin-token create" makes a new token.
`
	identityEqual = `The backup has the same CA. If it is another cluster's, run "ca rotate", and again with --shared-cert.
`
	identityReplaced = `Warning: the backup replaced this cluster's CA. The backup's data planes can connect; those of the replaced store cannot.
`
	identityCopied = `This cluster now has the backup's identity: its CA, shared certificate, join tokens and nodes.
If you have copied another cluster that still runs, each admits the other's data planes. To separate them, run "ca rotate" here,
and again with --shared-cert. "restore --keep-identity" copies a cluster without its identity.
`
)

// readReplaced reads the current store, if there is one. It reads a copy, so that a restore that
// fails has changed nothing.
func readReplaced(ctx context.Context, s *settings.Settings) (own replacedStore, err error) {
	scratch := filepath.Join(s.Path("prefix"), state.StoreFile+".identity")
	if err := os.RemoveAll(scratch); err != nil { // left by an interrupted restore
		return own, err
	}
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return own, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()

	if err := CopyStore(ctx, s, scratch); err != nil {
		return own, err
	}

	backend, err := state.BackupBackend(s, filepath.Join(scratch, state.StoreFile))
	if err != nil {
		return own, err
	}

	copied, err := backend.Open(ctx)
	if err != nil {
		return own, err
	}
	defer func() { _ = copied.Close() }()

	err = copied.View(ctx, func(tx store.Tx) (err error) {
		if own.Snapshot, err = identity.ReadSnapshot(tx); err != nil {
			return err
		}
		return own.readLedgerKeys(tx)
	})
	return own, err
}

// identityNotice says what a restore did to the cluster's identity, given the CA keys of the replaced store
// and of the backup. It returns "" if an ordinary restore left the CA as it was.
func identityNotice(prefix, ownKey, backupKey string, kept bool) string {
	if ownKey == "" {
		text, _ := os.ReadFile(filepath.Join(prefix, identity.CAKeyFile)) // a new prefix has none
		ownKey = string(text)
	}
	same := backupKey != "" && backupKey == ownKey
	switch {
	case kept && same:
		return identityKept + identityEqual
	case kept:
		return identityKept
	case same || backupKey == "":
		return ""
	case ownKey == "":
		return identityCopied
	}
	return identityReplaced + identityCopied
}
