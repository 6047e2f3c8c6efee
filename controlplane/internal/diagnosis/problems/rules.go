package problems

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// ruleWalk applies the rules that schemas declare to one entity.
type ruleWalk struct {
	*summary
	entity  node
	guarded guardedFields
	// rules are the field rules of the enclosing records, outermost first. Only rules whose clauses hold are included.
	rules []*activeRule
	// otherDefaults holds Hints.OtherDefaults by full path.
	otherDefaults map[string][]any
	// visibility is that of the field being walked, which it may inherit.
	visibility schema.Visibility
}

type activeRule struct {
	schema.Rule
	// record declares the rule.
	record node
	// ignored collects the paths that break a RuleIgnored.
	ignored []string
}

// applyRules records the findings, references and needs that follow from an entity's schema.
func (s *summary) applyRules(of *schema.Schema, o schema.Object, g guardedFields) {
	root := node{field: rootField(of, o), value: o}
	w := ruleWalk{summary: s, entity: root, guarded: g, otherDefaults: map[string][]any{}}
	w.walk(root)
}

// rootField returns the schema of o as a record.
func rootField(of *schema.Schema, o schema.Object) *schema.Field {
	rules := of.Rules
	if name, ok := o[of.SubschemaKey].(string); ok {
		if sub, known := of.Subschema(name); known {
			rules = slices.Concat(rules, sub.Rules)
		}
	}
	return &schema.Field{Type: schema.Record, Fields: of.FieldsOf(o), Hints: &schema.Hints{Rules: rules}}
}

// rulesOf returns the rules of a record, including those that its form shows.
func rulesOf(h *schema.Hints) []schema.Rule {
	rules := slices.Clip(h.Rules)
	for _, c := range h.Conditions {
		rules = append(rules, schema.Rule{Type: schema.RuleIgnored, Fields: c.Fields}.Unless(c.If, c.Is...))
	}
	for _, w := range h.Warnings {
		r := schema.Risk(w.Text).Unless(w.Unset)
		if w.If != "" {
			r = r.If(w.If, w.Is...)
		}
		rules = append(rules, r)
	}
	return rules
}

func (w *ruleWalk) walk(n node) {
	outer := w.visibility
	w.visibility = mask.VisibilityOf(n.field, outer)
	defer func() { w.visibility = outer }()

	switch {
	case n.field.Unsupported:
	case n.field.Type == schema.Record:
		w.walkRecord(n)
	case elementField(n.field).Type == schema.Record:
		w.checkKeys(n)
		for _, element := range n.elements() {
			w.walk(element)
		}
	case n.field.Auto: // a user may have chosen the value, but a generated one breaks no other rule
		w.checkNames(n)
	case n.isGiven(w.otherDefaults[n.path]):
		w.checkField(n)
	}
}

func (w *ruleWalk) walkRecord(record node) {
	outer := len(w.rules)
	if h := record.field.Hints; h != nil {
		for name, values := range h.OtherDefaults {
			w.otherDefaults[record.pathOf(name)] = values
		}
		for _, r := range rulesOf(h) {
			w.activate(r, record)
		}
	}

	members, _ := record.value.(schema.Object)
	for i := range record.field.Fields {
		f := &record.field.Fields[i]
		if value := members[f.Name]; value != nil {
			w.walk(node{f, value, record.pathOf(f.Name)})
		}
	}

	for _, r := range w.rules[outer:] {
		if len(r.ignored) > 0 {
			w.report(ignoredField, "it ignores %s, because %s", enumerate(r.ignored), cmp.Or(r.Text, describe(record, r.When)))
		}
	}
	w.rules = w.rules[:outer]
}

// activate applies a rule of a record if its clauses hold.
func (w *ruleWalk) activate(r schema.Rule, record node) {
	for _, c := range r.When {
		if !holds(c, record, w.entity) {
			return
		}
	}
	switch r.Type {
	case schema.RuleRisk:
		w.reportRisk(r, record)
	case schema.RuleStore:
		w.storedState = append(w.storedState, r.Text)
	case schema.RuleConsumer:
		w.needsConsumer = true
	case schema.RulePreflight:
		w.needsPreflight = true
	default:
		w.rules = append(w.rules, &activeRule{Rule: r, record: record})
	}
}

// reportRisk refuses a risk that guards. The first clause of such a rule names the fields that are not set.
func (w *ruleWalk) reportRisk(r schema.Rule, record node) {
	f := finding{riskyConfig, describe(record, r.When[:min(1, len(r.When))]) + ". " + strings.TrimSuffix(r.Text, ".")}
	if !r.Guards {
		w.report(f.check, "%s", f.message)
		return
	}

	var paths []string
	for _, field := range r.When[0].Fields {
		paths = append(paths, record.pathOf(field))
	}
	w.refuseOmission(paths, f)
}

// checkField checks a field that a user has set. The value of an ignored field is not checked.
func (w *ruleWalk) checkField(n node) {
	for _, r := range w.rules {
		if r.Type == schema.RuleIgnored && r.covers(n) {
			r.ignored = append(r.ignored, n.path)
			return
		}
	}

	w.checkNames(n)
	for _, element := range n.elements() {
		switch value := element.value.(type) {
		case schema.Object:
			if element.field.Type == schema.Foreign && strings.Contains(n.path, ".") { // the catalog enforces top-level foreign keys
				w.refer(reference{path: n.path, value: text(value, "id"), public: true, targets: []string{element.field.Reference + ".id"}})
			}
		case string:
			if element.field.Referenceable && schema.IsReference(value) {
				w.checkVault(n, value)
			} else {
				w.checkString(n, value)
			}
		}
	}
}

func (w *ruleWalk) checkVault(n node, value string) {
	secret, err := schema.ParseReference(value)
	if _, isBackend := entity.VaultSchema(secret.Vault); err == nil && !isBackend {
		w.refer(reference{path: n.path, value: secret.Vault, public: true, targets: []string{"vaults.prefix"}})
	}
}

func (w *ruleWalk) checkString(n node, value string) {
	for _, r := range w.rules {
		switch {
		case r.Type == schema.RuleReference && r.covers(n):
			w.refer(reference{path: n.path, value: value, public: n.isPublic(), targets: r.Targets, lookalike: r.Lookalike})
		case r.Type == schema.RuleIgnoredValue && r.covers(n):
			if reason := r.Reason(value); reason != "" {
				w.report(ignoredField, "it ignores a value of %s, because %s", n.path, reason)
			}
		case r.Type == schema.RuleScheme && r.covers(n):
			scheme, _, _ := strings.Cut(strings.ToLower(value), ":")
			if !slices.Contains(r.Schemes, scheme) {
				w.report(unusableURL, "nothing is sent to %s, because its scheme is not one of %s", n.path, strings.Join(r.Schemes, ", "))
			}
		}
	}
}

// covers reports whether the rule names a field, or a record around it.
func (r *activeRule) covers(n node) bool {
	relative := strings.TrimPrefix(n.path[len(r.record.path):], ".")
	return slices.ContainsFunc(r.Fields, func(pattern string) bool {
		if !strings.Contains(pattern, "*") {
			below, found := strings.CutPrefix(relative, pattern)
			return found && (below == "" || below[0] == '.')
		}
		matches, _ := path.Match(pattern+".*", relative+".") // a malformed pattern matches nothing
		return matches
	})
}
