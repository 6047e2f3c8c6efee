package bulk

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// routeMoves records where a partial document moves traffic, which would leave behind the plugins that it
// does not include.
type routeMoves struct {
	// fromServices is the set of services that lose a route to another.
	fromServices map[string]bool
	// vacated holds the former conditions of changed routes, by ID. claimed is the set of new conditions.
	vacated map[string]string
	claimed map[string]bool
}

func (r *replacer) noteMove(k *model.Kind, p *pendingEntity) {
	if k.Name != model.Routes || !r.selection.isPartial() || r.isMerge || r.isStartupFile {
		return
	}

	if r.moves.claimed == nil {
		r.moves = routeMoves{map[string]bool{}, map[string]string{}, map[string]bool{}}
	}
	if service := model.RefID(p.stored, "service"); service != model.RefID(p.out, "service") {
		r.moves.fromServices[service] = true
	}

	fields := strings.Fields(model.RouteConditions)
	before := model.KeyOfFields(fields, p.stored)
	after := model.KeyOfFields(fields, p.out)
	if before == after {
		return
	}

	r.moves.claimed[after] = true
	if p.stored != nil && !statesID(k, p) { // with its ID, the document has said which route is which
		r.moves.vacated[p.id] = before
	}
}

// checkTakeovers refuses a document that moves a route's conditions to another route, while entities outside the
// document stay attached to the old route only because it keeps its name.
func (r *replacer) checkTakeovers() error {
	k := r.kinds.ByName[model.Routes]
	for _, id := range slices.Sorted(maps.Keys(r.moves.vacated)) {
		if !r.moves.claimed[r.moves.vacated[id]] {
			continue
		}
		err := r.eachOutsider(k, id, func(ref model.Reference, child string, _ schema.Object) error {
			message := fmt.Sprintf(
				"another route takes the conditions of %s, but not %s from outside the document: give this id to the route that should have it",
				r.describe(k, id), r.describe(ref.Kind, child),
			)
			return &reject.Error{Code: reject.CodeReferencedByOthers, Name: "referenced by others", Message: message, Fields: nil}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
