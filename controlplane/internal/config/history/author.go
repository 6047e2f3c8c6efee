package history

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Author says who wrote a revision.
type Author string

// The authors.
const (
	// ByOperator is a person or a tool, through the Admin API, a command or the startup file.
	ByOperator Author = "operator"
	// ByGateway is Sluice itself.
	ByGateway Author = "gateway"
	// ByKubernetes is the Kubernetes controller.
	ByKubernetes Author = "kubernetes"
)

// The summaries that mark a revision as written ByGateway. Stored histories have them, so they must not change.
const (
	// NodeWritesSummary is for what plugins store, such as tokens and sessions.
	NodeWritesSummary = "changes of nodes"
	ExpirySummary     = "expired entities"
	UpgradeSummary    = "upgrade of stored passwords"
	OrphansSummary    = "orphaned entities"
	// LostDeletionsSummary is for revocations that the store had lost.
	LostDeletionsSummary = "repeat of lost deletions"
)

// ReplaceSummary marks a revision that has replaced a whole workspace with a document. It must not change either.
const ReplaceSummary = "replace the configuration"

// IsGatewaySummary reports whether a summary marks a revision as written ByGateway.
func IsGatewaySummary(summary string) bool {
	return summary == NodeWritesSummary || summary == LostDeletionsSummary || isUpkeep(summary)
}

// isUpkeep reports whether a summary marks a revision that a rollback does not undo.
func isUpkeep(summary string) bool {
	return summary == ExpirySummary || summary == UpgradeSummary || summary == OrphansSummary
}

func authorOf(set *store.ChangeSet) Author {
	switch {
	case set.Actor == managed.Actor:
		return ByKubernetes
	case IsGatewaySummary(set.Summary):
		return ByGateway
	}
	return ByOperator
}

// isOperatorChange reports whether an operator changed anything that a rollback includes. changes are those
// of set that the caller sees.
func (h *History) isOperatorChange(set *store.ChangeSet, changes []store.Change) bool {
	restorable := slices.ContainsFunc(changes, func(c store.Change) bool {
		return h.isRestorable(c.Kind, nil) && (!set.Reversible || !isSameEntity(c.Before, c.Body))
	})
	return authorOf(set) == ByOperator && (restorable || set.Omitted)
}

// HasOtherWrites reports whether an operator has changed anything since a document last replaced the workspace with the given ID.
// Changes of other workspaces do not count. It also reports true if the history has no replacement, or has lost revisions since the last one.
//
// It reads the revisions after since. replaced says whether that one stands for a replacement.
func (h *History) HasOtherWrites(tx store.Tx, workspace string, since uint64, replaced bool) (bool, error) {
	oldest, err := oldestRetainedRevision(tx)
	first, last := max(oldest, since+1), tx.Position().Revision
	replaced = replaced && first == since+1
	if err != nil || first > last {
		return !replaced, err
	}

	err = eachChangeSet(tx, first, last, func(set *store.ChangeSet) {
		if !h.isOperatorChange(set, set.Changes) {
			return
		}
		_, changesWorkspace := h.filterChanges(set, &workspace)
		switch {
		case changesWorkspace, set.Omitted:
			replaced = set.Summary == ReplaceSummary
		case set.Summary != ReplaceSummary && slices.ContainsFunc(set.Changes, h.isGlobal):
			replaced = false
		}
	})
	return !replaced, err
}

// isGlobal reports whether a change is that of an entity which belongs to no workspace.
func (h *History) isGlobal(c store.Change) bool {
	def := h.o.Kinds.ByKind(c.Kind)
	return def == nil || !def.Schema.Workspaceable
}

// isSameEntity reports whether two bodies differ at most in their timestamps, as after a repeated PUT. Nil means absent.
func isSameEntity(a, b []byte) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	x, _ := schema.DecodeObject(a) // stored bodies are valid
	y, _ := schema.DecodeObject(b)
	for _, timestamp := range []string{"created_at", "updated_at"} {
		delete(x, timestamp)
		delete(y, timestamp)
	}
	return equalJSON(x, y)
}
