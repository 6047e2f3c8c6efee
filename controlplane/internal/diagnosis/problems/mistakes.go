package problems

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Some findings cannot have been meant, and leave something open. A write that adds one is refused, and one that is
// stored already is a problem like any other.

// refusal is such a finding. path leads to its value, without indexes.
type refusal struct {
	finding
	path string
	// isOmission means that the path has no value.
	isOmission bool
}

// refuse is reportWithFix for such a finding.
func (s *summary) refuse(path string, f finding, fix string) {
	s.reportWithFix(f, fix)
	if r := (refusal{finding: f, path: path}); !slices.Contains(s.refusals, r) {
		s.refusals = append(s.refusals, r)
	}
}

// refuseOmission is refuse for a risk that a value at one of the paths would end.
func (s *summary) refuseOmission(paths []string, f finding) {
	s.reportWithFix(f, "Set "+strings.Join(paths, " or ")+".")
	s.refusals = append(s.refusals, refusal{finding: f, path: paths[0], isOmission: true})
}

// omits reports whether a finding is one of refuseOmission.
func (s *summary) omits(f finding) bool {
	return slices.ContainsFunc(s.refusals, func(r refusal) bool { return r.isOmission && r.finding == f })
}

// Mistakes is a catalog.Options.Mistakes. The tag that silences a check also lets its findings pass.
func Mistakes(plugins *pluginset.Set, def *entity.Def, o schema.Object, proof string) (list []reject.Mistake) {
	if o["enabled"] == false {
		return nil
	}

	var s summary
	g := guardsOf(plugins, def, o)
	g.proof = proof // the catalog also knows those of custom plugins
	if def.Kind() == kindPlugins || (g.isCredential && hasOddNameIn(def.Schema, o)) {
		s.applyRules(def.Schema, o, g)
	}
	if source := schema.GetString(o, "condition"); source != "" && def.Kind() == kindPlugins {
		s.reportMistakes("condition", condition.ReviewCondition(source))
		s.refuseEarlyClaims(o, plugins)
	}
	if def.Kind() == kindRoutes {
		s.inspectComparisons(o)
	}
	s.inspectSecrets(def.Schema, o, g)

	for _, r := range s.refusals {
		if !allows(o, r.check) {
			list = append(list, r.asMistake(cmp.Or(s.fixes[r.finding], checks[r.check].fix)))
		}
	}
	return list
}

func (r refusal) asMistake(fix string) reject.Mistake {
	steps := strings.Split(r.path, ".")
	field := steps[0]
	if field == "config" && len(steps) > 1 {
		field += "." + steps[1]
	}

	message := strings.TrimPrefix(r.message, field+" ")
	message = strings.TrimPrefix(message, "in its "+field+", ")
	return reject.Mistake{Field: field, Message: r.check.refusalText(message, fix), IsOmission: r.isOmission}
}

func (c check) refusalText(message, fix string) string {
	return message + ". " + fix + " If it is meant, add the tag " + allowTag + string(c)
}

// guardedFields says which values of an entity decide who passes, besides those that its rules mark.
type guardedFields struct {
	// isCredential means that all of its names do.
	isCredential bool
	// proof is the path of the field against which a client's proof is checked, or "".
	proof string
	// denials are the paths of the lists that deny or remove by name.
	denials []string
}

func guardsOf(plugins *pluginset.Set, def *entity.Def, o schema.Object) (g guardedFields) {
	if proof := plugins.DeclaredEntity(def.Kind()).Traits.Proof; proof != nil {
		return guardedFields{isCredential: true, proof: proof(o)}
	}
	if def.Kind() != kindPlugins {
		return g
	}

	traits := &plugins.Declared(schema.GetString(o, "name")).Traits
	g.proof = traits.Proof
	for _, d := range traits.Denials {
		if !d.Allows {
			g.denials = append(g.denials, d.Field)
		}
	}
	return g
}
