package graph

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
)

// fleetSupport is the dependency of the units that call View.Supports.
type fleetSupport struct{}

// SetUnsupported records the sorted vocabulary terms that some data plane lacks, and reports whether they
// changed. Rejected units are then retried, because the store refuses such terms.
func (g *Graph) SetUnsupported(terms []string) (changed bool) {
	if slices.Equal(g.unsupported, terms) {
		return false
	}
	g.unsupported = terms
	g.epoch++
	g.invalidate(fleetSupport{})
	for _, u := range g.units {
		if u.rejection != nil {
			g.Reject(u, nil)
		}
	}
	return true
}

// Supports reports whether all data planes know a vocabulary term, such as "plugins:acl" or "routes.filters".
// An object that an earlier release served must be translated without the term while they do not.
func (v *View) Supports(term string) bool {
	v.dependOn(fleetSupport{})
	return !slices.ContainsFunc(v.graph.unsupported, func(lacking string) bool {
		rest, found := strings.CutPrefix(term, lacking)
		endsAtBoundary := rest == "" || rest[0] == '.' || rest[0] == '='
		return found && endsAtBoundary
	})
}

// IsUnsupported reports whether the cause of a rejection is a term that a data plane lacks.
func IsUnsupported(rejection error) bool { return errors.As(rejection, new(*skew.Error)) }
