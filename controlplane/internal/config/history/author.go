package history

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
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
)

func authorOf(set *store.ChangeSet) Author {
	switch {
	case set.Actor == managed.Actor:
		return ByKubernetes
	case slices.Contains([]string{NodeWritesSummary, ExpirySummary, UpgradeSummary}, set.Summary):
		return ByGateway
	}
	return ByOperator
}

// isOperatorChange reports whether an operator changed anything that a rollback includes. changes are those
// of set that the caller sees.
func (h *History) isOperatorChange(set *store.ChangeSet, changes []store.Change) bool {
	restorable := slices.ContainsFunc(changes, func(c store.Change) bool { return h.isRestorable(c.Kind, nil) })
	return authorOf(set) == ByOperator && (restorable || set.Omitted)
}
