package nginx

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// NewFieldsTerm is a term that counts as unsupported while release 0.4.0 must be able to open the store.
// What that release served is then translated without the fields that it lacks.
const NewFieldsTerm = "kubernetes:new_fields"

// usedTermsKey lists, among the kept ConfigMaps, the new fields that their translation uses.
const usedTermsKey = "terms"

var (
	errOldDataPlane = errors.New("a data plane is too old for it")
	errRollback     = errors.New("it would prevent a rollback; set kubernetes_allow_rollback = off")
)

// checkField returns why a field that release 0.4.0 lacks cannot be used. required skips the check for a
// rollback; it is for input that 0.4.0 refused.
func (r *reader) checkField(term string, required bool) error {
	switch {
	case !required && !r.v.Supports(NewFieldsTerm):
		return errRollback
	case r.v.Supports(term):
		return nil
	}
	if _, inForce := keptConfigMaps(r.v)[usedTermsKey][term]; inForce {
		return nil // an old node that joins must not change what the others serve
	}
	return errOldDataPlane
}

// recordFields notes the new fields that the ConfigMap adds to the routes.
func (g *globals) recordFields(v *graph.View) {
	terms := map[string]string{}
	config := g.snippets.config(v, constants{}, nil, slices.Concat(g.directives, g.snippets.location))
	if config["http"] != nil {
		terms[httpTerm] = ""
	}
	if config["geoip2"] != nil {
		terms[geoipTerm] = ""
	}
	if len(g.auth) > 0 && schema.Get(g.auth[0].Fields, "config.header_templates") != nil {
		terms[headerTemplatesTerm] = ""
	}
	if len(terms) > 0 {
		g.sources[usedTermsKey] = terms
	}
}
