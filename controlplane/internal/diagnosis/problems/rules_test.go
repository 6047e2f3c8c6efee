package problems

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// subject is an entity kind, or one plugin or vault.
type subject struct {
	of   *schema.Schema
	name string
}

func (s subject) root() node { return node{field: rootField(s.of, schema.Object{"name": s.name})} }

func bundledSubjects() (*entity.Kinds, []subject) {
	kinds := entity.NewKinds(entity.Options{
		Plugins:      plugins.Bundled().Schema,
		PartialSlots: plugins.Bundled().PartialSlots(),
		Extra:        plugins.Bundled().Entities(),
	})
	var all []subject
	for _, def := range kinds.All() {
		all = append(all, subject{def.Schema, def.Kind()})
	}
	for _, p := range plugins.All {
		all = append(all, subject{kinds.ByKind(kindPlugins).Schema, p.Name})
	}
	for _, name := range entity.VaultNames() {
		all = append(all, subject{entity.Vaults.Schema, name})
	}
	return kinds, all
}

// declared returns the rules and the supported fields, other than records, in and below a record.
func declared(record node) (rules []*activeRule, leaves []node) {
	for _, r := range rulesOf(cmp.Or(record.field.Hints, &schema.Hints{})) {
		rules = append(rules, &activeRule{Rule: r, record: record})
	}
	for i := range record.field.Fields {
		f := &record.field.Fields[i]
		switch {
		case f.Unsupported:
		case elementField(f).Type == schema.Record:
			moreRules, moreLeaves := declared(node{field: elementField(f), path: record.pathOf(f.Name)})
			rules = append(rules, moreRules...)
			leaves = append(leaves, moreLeaves...)
		default:
			leaves = append(leaves, node{field: f, path: record.pathOf(f.Name)})
		}
	}
	return rules, leaves
}

// assign returns the value of f with v at a path. Each container gets one element.
func assign(f *schema.Field, old any, path string, v any) any {
	members, _ := old.(schema.Object)
	_, isList := v.([]any)
	switch {
	case path == "" && (v == nil || isList || elementField(f) == f):
		return v
	case f.Elements != nil:
		list, _ := old.([]any)
		return []any{assign(f.Elements, append(list, nil)[0], path, v)}
	case f.Values != nil:
		return schema.Object{damaged: assign(f.Values, members[damaged], path, v)}
	case members == nil:
		members = schema.Object{}
	}
	name, below, _ := strings.Cut(path, ".")
	members[name] = assign(fieldAt(f, name), members[name], below, v)
	return members
}

// valueFor returns a value that makes a clause hold or fail.
func valueFor(c schema.Clause, f *schema.Field, hold bool) any {
	_, hasNumber := schema.Float(f.Default)
	switch match := hold != c.Not; {
	case match && len(c.Is) > 0:
		return c.Is[0]
	case len(c.Is) > 0:
		return "other"
	case f.Type == schema.Boolean:
		return match
	case match:
		return max(c.Min, 1)
	case c.Min != 0 || hasNumber:
		return max(c.Min-1, 0)
	}
	return nil
}

// fires applies one rule to an entity that sets the field at path, and meets all clauses except the one at broken.
func fires(t *testing.T, s subject, r *activeRule, path string, broken int) bool {
	t.Helper()
	root := s.root()
	root.field = withOnly(*root.field, "", r)
	sample := "X-Real-IP:X-Real-IP" // no entity, usable URL or editable header
	if s.name == "firewall" {
		sample = "# only a comment"
	}
	if r.Type == schema.RuleName {
		sample = damaged
	}
	root.value = assign(root.field, nil, path, sample)
	lists := map[string][]any{} // several clauses can be about one list
	for i, c := range r.When {
		for _, name := range c.Fields {
			f := fieldAt(root.field, r.record.pathOf(name))
			if f == nil {
				t.Fatalf("%s has no field %s", s.name, name)
			}
			enum := texts(slices.Concat(elementField(f).OneOf, elementField(f).OneOfExtra))
			if len(enum) > 0 && slices.ContainsFunc(c.Is, func(v string) bool { return !slices.Contains(enum, v) }) {
				t.Errorf("%s: %s accepts %q, but a rule expects %q", s.name, name, enum, c.Is)
			}
			value := valueFor(c, f, i != broken)
			if f.Elements != nil && len(c.Is) > 0 {
				lists[name] = append(lists[name], value)
				value = lists[name]
			}
			assign(root.field, root.value, r.record.pathOf(name), value)
		}
	}
	w := ruleWalk{summary: &summary{}, entity: root}
	w.walk(root)
	return len(w.findings) > 0 || len(w.references) > 0 || len(w.storedState) > 0 || w.needsConsumer || w.needsPreflight
}

// withOnly returns a copy of the field at path in which r is the only rule.
func withOnly(f schema.Field, path string, r *activeRule) *schema.Field {
	f.Hints = nil
	if path == r.record.path {
		f.Hints = &schema.Hints{Rules: []schema.Rule{r.Rule}}
	}
	if f.Elements != nil {
		f.Elements = withOnly(*f.Elements, path, r)
	}
	f.Fields = slices.Clone(f.Fields)
	for i, member := range f.Fields {
		f.Fields[i] = *withOnly(member, node{path: path}.pathOf(member.Name), r)
	}
	return &f
}

func TestEveryRuleFiresUntilItIsSatisfied(t *testing.T) {
	t.Parallel()
	kinds, subjects := bundledSubjects()
	checker := newChecker(t)

	count := 0
	for _, s := range subjects {
		rules, _ := declared(s.root())
		count += len(rules)
		for _, r := range rules {
			if !checker.isChecked(s.of.Name, []byte("{}")) && !mayBreakRules(s.of, breaking(r.Rule)) {
				t.Errorf("%s has the rule %+v, but is never inspected", s.name, r.Rule)
			}

			for _, target := range slices.Concat(r.Targets, strings.Fields(r.Lookalike)) {
				kind, field, _ := strings.Cut(target, ".")
				if def := kinds.ByKind(kind); def == nil || def.Schema.Field(field) == nil {
					t.Errorf("%s refers to %s, which does not exist", s.name, target)
				}
			}

			if r.Type == schema.RuleDenial { // the catalog applies it; see TestLawDenialSurvivesARename
				continue
			}
			for _, path := range samplePaths(t, s, r) {
				for broken := -1; broken < len(r.When); broken++ {
					if got := fires(t, s, r, path, broken); got != (broken < 0) {
						t.Errorf("%s: %+v with %s and without clause %d fires: %v", s.name, r.Rule, path, broken, got)
					}
				}
			}
		}
	}

	t.Logf("checked %d rules of %d schemas", count, len(subjects))
}

// breaking returns a stored entity that breaks a rule about top-level strings.
func breaking(r schema.Rule) []byte {
	o := map[string]string{}
	for _, field := range r.Fields {
		o[field] = damaged
	}
	for _, c := range r.When {
		if !c.Not && len(c.Is) > 0 {
			o[c.Fields[0]] = c.Is[0]
		}
	}
	body, _ := json.Marshal(o)
	return body
}

func TestAPublicKeyNeedsItsAlgorithm(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	c.o.Kinds, _ = bundledSubjects()
	const credential = `jwt_secrets j {"algorithm":%q,"consumer":{"id":"c"},"key":"k","rsa_public_key":%s}`
	for _, step := range []struct {
		algorithm, key string
		want           int
	}{{"HS256", `"PEM"`, 1}, {"RS256", `"PEM"`, 0}, {"HS256", `"PEM"`, 1}, {"HS256", "null", 0}} {
		written := put(t, c, fmt.Sprintf(credential, step.algorithm, step.key))
		if listed := list(t, c).Problems; len(written) != step.want || len(listed) != step.want {
			t.Errorf("%s with the key %s: the write has the problems %v and the list %v, want %d", step.algorithm, step.key, written, listed, step.want)
		}
	}
}

// samplePaths returns one field for each pattern of a rule, or any field of its record if it has none.
func samplePaths(t *testing.T, s subject, r *activeRule) (paths []string) {
	t.Helper()
	_, leaves := declared(r.record)
	if len(r.Fields) == 0 {
		return []string{leaves[0].path}
	}
	for _, pattern := range r.Fields {
		one := activeRule{Rule: schema.Ignored(pattern), record: r.record}
		i := slices.IndexFunc(leaves, one.covers)
		if i < 0 {
			t.Fatalf("%s: %q matches no field", s.name, pattern)
		}
		paths = append(paths, leaves[i].path)
	}
	return paths
}

func TestFieldsThatNameEntitiesDeclareIt(t *testing.T) {
	t.Parallel()
	const kind = `(consumer|consumer.group|certificate|CA|key.set|upstream|route|service|listener|vault)s?`
	name := regexp.MustCompile(`(^|_)(anonymous|cert_id|` + kind + `(_id|_name)?)$`)
	description := regexp.MustCompile(`(?i)\b(IDs?|names?|username) of (the|an?) ` + kind + `\b`)
	unrelated := regexp.MustCompile(`^(services host|mtls_auth_credentials subject_name|datadog .*_tag|zipkin .*_service_name|` +
		`upstreams healthchecks.active.https_sni|(pre|post)-function config.certificate|.*azure_client_id)$`)
	_, subjects := bundledSubjects()
	for _, s := range subjects {
		rules, leaves := declared(s.root())
		for _, n := range leaves {
			f := elementField(n.field)
			suspect := name.MatchString(n.field.Name) || description.MatchString(n.field.Description)
			if !suspect || f.Type != schema.String || f.OneOf != nil || f.Unique || unrelated.MatchString(s.name+" "+n.path) {
				continue
			}
			declares := func(r *activeRule) bool {
				return r.Type == schema.RuleReference && strings.HasPrefix(n.path, r.record.path) && r.covers(n)
			}
			if !slices.ContainsFunc(rules, declares) {
				t.Errorf("%s %s seems to name an entity: declare that with schema.RefersTo, or list it here", s.name, n.path)
			}
		}
	}
}

// defaultsOf spells out every default, even those inside optional records and lists.
func defaultsOf(f *schema.Field) any {
	switch {
	case f.Type == schema.Record:
		o := schema.Object{}
		for i := range f.Fields {
			o[f.Fields[i].Name] = defaultsOf(&f.Fields[i])
		}
		return o
	case f.Elements != nil && f.Elements.Type == schema.Record && !strings.HasSuffix(f.Name, "_nodes"):
		return []any{defaultsOf(f.Elements)}
	case f.Default == schema.Null:
		return nil
	}
	return f.Default
}

func TestDefaultsAreNeverIgnored(t *testing.T) {
	t.Parallel()
	_, subjects := bundledSubjects()
	for _, version := range []string{"3.9", "3.15"} {
		for _, s := range subjects {
			dumped := subject{dialect.Of(version).Published(s.of), s.name}
			body, _ := json.Marshal(defaultsOf(dumped.root().field))
			rules, _ := declared(s.root())
			for _, r := range rules {
				o, err := schema.DecodeObject(body)
				if err != nil {
					t.Fatal(err)
				}
				o["name"] = s.name
				root := node{field: s.root().field, value: o}

				forced := *r // as if its clauses held
				w := ruleWalk{summary: &summary{}, entity: root, otherDefaults: map[string][]any{}, rules: []*activeRule{&forced}}
				forced.record = root
				forced.Fields = nil
				for _, pattern := range r.Fields {
					forced.Fields = append(forced.Fields, r.record.pathOf(pattern))
				}

				w.walk(root)
				if len(forced.ignored) > 0 || len(w.references) > 0 {
					t.Errorf("%s of Kong %s: the defaults of %v %v count as set", s.name, version, forced.ignored, w.references)
				}
			}
		}
	}
}

// A plugin keeps state in the store if it writes entities at run time, or counts through the control plane.
func TestPluginsDeclareStoredState(t *testing.T) {
	t.Parallel()
	kinds, _ := bundledSubjects()
	for _, p := range plugins.All {
		rules, leaves := declared(subject{kinds.ByKind(kindPlugins).Schema, p.Name}.root())
		writes := slices.ContainsFunc(p.Entities, func(d *entity.Def) bool { return d.Schema.Runtime })
		counts := slices.ContainsFunc(leaves, func(n node) bool { return slices.Contains(texts(n.field.OneOf), "cluster") })
		declares := slices.ContainsFunc(rules, func(r *activeRule) bool { return r.Type == schema.RuleStore })
		if (writes || counts) && !declares {
			t.Errorf("%s keeps state in the store, but has no rule schema.NeedsStore", p.Name)
		}
	}
}

func TestPluginExamplesAreQuiet(t *testing.T) {
	t.Parallel()
	kinds, _ := bundledSubjects()
	of := kinds.ByKind(kindPlugins).Schema
	for _, p := range plugins.All {
		in, err := schema.DecodeObject(fmt.Appendf(nil, `{"name":%q,"config":%s}`, p.Name, cmp.Or(string(plugintest.Of(t, p.Name).Example), "{}")))
		if err != nil {
			t.Fatal(err)
		}
		var s summary
		s.applyRules(of, in, guardedFields{})
		if len(s.findings) > 0 {
			t.Errorf("the example of %s has the problems %v", p.Name, s.findings)
		}
	}
}
