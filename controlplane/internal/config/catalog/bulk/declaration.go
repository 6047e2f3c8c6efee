package bulk

import (
	"context"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Declaration is the content of a declarative document.
type Declaration struct {
	// Workspace is the workspace name. A missing workspace is created in the same change set.
	Workspace string
	Entities  EntitySource
	// Stored means that the entities are in their stored form, as in an export.
	Stored bool
	// Sole means that the gateway's configuration has no other source, as in DB-less mode.
	Sole bool
	// Merge keeps undeclared entities, and allows references to them.
	Merge bool
	// Selection limits the entities that are overwritten or deleted.
	Selection Selection
	// Migration means that the entities come from Kong. A ReplaceError then lists all that are rejected.
	Migration bool
	// InventedIDs holds the IDs that the reader gave to parents without a name, for their children to refer to.
	InventedIDs map[string]bool
	// Parents holds the parents of the nested entities whose own foreign field may name another entity. The key's Field
	// is that field.
	Parents map[review.Origin]Parent
	// Contradictions holds, for the entities that give a field two values, the one that is lost.
	Contradictions map[review.Origin]schema.LostValue
	// KeepExistingIDs gives a declared ID only to an entity that the store lacks, unless the document depends on it.
	KeepExistingIDs bool
	// ForcedIDs are exempt from KeepExistingIDs.
	ForcedIDs []string
	// Warn receives the warnings about a valid document, before Entities.Done. It may be nil.
	Warn func(review.Warning)
	// Accept ends the transaction of Declare. It may be nil.
	Accept Acceptor
}

// Acceptor sees what a declaration has changed before that is committed, and may write too. Its error cancels the transaction.
// The result has no Position yet.
type Acceptor func(ctx context.Context, tx store.WriteTx, result DeclareResult) error

func (d *Declaration) op() schema.Op {
	switch {
	case d.Stored:
		return schema.DeclareStored
	case d.Merge:
		return schema.Import
	}
	return schema.Declare
}

// Info describes the transaction that applies the declaration.
func (d *Declaration) Info() store.Info {
	if d.Merge {
		return store.Info{Summary: "import into the configuration"}
	}
	if tags := d.Selection.Tags; len(tags) > 0 {
		return store.Info{Summary: schema.Shorten("replace the entities tagged " + strings.Join(tags, ", "))}
	}
	if d.Selection.isPartial() {
		return store.Info{Summary: "replace a part of the configuration"}
	}
	return store.Info{Summary: history.ReplaceSummary, Confirms: d.confirms()}
}

// confirms returns the standing that replacing a workspace gives the store.
func (d *Declaration) confirms() store.Standing {
	switch {
	case d.Sole:
		return store.Confirmed
	case d.Workspace == model.DefaultWorkspaceName:
		return store.DefaultConfirmed
	}
	return 0
}

// DeclareResult is the result of Declare.
type DeclareResult struct {
	// Workspace is the workspace ID, as passed to In.
	Workspace string
	Position  store.Position
	Tally
}

// Tally counts changed entities.
type Tally struct{ Created, Updated, Deleted int }

// Count counts a change. A nil body means absent.
func (t *Tally) Count(before, after []byte) {
	switch {
	case after == nil:
		t.Deleted++
	case before == nil:
		t.Created++
	default:
		t.Updated++
	}
}
