package fielddef

import (
	"slices"
	"strings"
)

// Rule declares a mistake that validation accepts, and that the control plane warns of:
//
//	Ignored("hash_on_header").Unless("hash_on", "header")
//
// The builders take paths that are separated by spaces. Paths are those of [Hints], but also lead through
// lists and maps, without an index or key.
type Rule struct {
	Type RuleType
	// Fields are the fields that the rule checks. A field that is empty or has its default breaks no rule.
	Fields []string
	// When must all hold for the rule to apply.
	When []Clause
	// Text depends on Type. For RuleIgnored it is the reason, and defaults to a description of When. For RuleRisk
	// it is the consequence. For RuleStore it names the stored state.
	Text string
	// Targets are the entity fields, such as "consumers.username", in one of which RuleReference expects a value.
	// For RuleDenial they are the fields that a value is compared with.
	Targets []string
	// Lookalike has the entity fields, separated by spaces, that are easily confused with Targets. If it is set,
	// RuleReference warns only of values that are found in one of those instead, or in Targets in another case.
	Lookalike string
	// Schemes are those that RuleScheme accepts.
	Schemes []string
	// Reason returns why RuleIgnoredValue ignores a value, or "". It must not quote the value, which can be secret.
	Reason func(value string) string
	// Kind is the kind of name that RuleName expects.
	Kind NameKind
	// NameIn returns the part of a value that is the name. If it is nil, the whole value is.
	NameIn func(value string) string
	// Wildcards means that a * in the name matches any text.
	Wildcards bool
	// Guards means that a name that cannot match leaves something open, so a write of one is refused.
	// So is a write that has the rule's risk.
	Guards bool
}

// RuleType is what a [Rule] declares.
type RuleType uint8

// Types of rules. Their builders describe them.
const (
	RuleIgnored RuleType = iota + 1
	RuleRisk
	RuleReference
	RuleScheme
	RuleConsumer
	RulePreflight
	RuleDenial
	RuleIgnoredValue
	RuleStore
	RuleName
)

// Clause holds while one of Fields has or contains one of the values in Is. If Is is empty, any value will do
// except null, false, an empty one, and 0 in a field that has a default.
type Clause struct {
	// Fields have no wildcards. A path that starts with a slash is relative to the entity, as in "/route".
	Fields []string
	Is     []string
	// Min, unless it is 0, requires a number of at least that size.
	Min float64
	// Not negates the clause.
	Not bool
}

// Ignored declares that fields have no effect.
func Ignored(paths string) Rule { return Rule{Type: RuleIgnored, Fields: strings.Fields(paths)} }

// IgnoredValues declares that the strings in fields have no effect if there is a reason. See [Rule.Reason].
func IgnoredValues(paths string, reason func(value string) string) Rule {
	return Rule{Type: RuleIgnoredValue, Fields: strings.Fields(paths), Reason: reason}
}

// Risk declares a consequence, as a sentence. The rule's first clause must name the field to change.
func Risk(text string) Rule { return Rule{Type: RuleRisk, Text: text} }

// RefersTo declares that fields name entities, by targets such as "consumers.id".
func RefersTo(paths string, targets ...string) Rule {
	return Rule{Type: RuleReference, Fields: strings.Fields(paths), Targets: targets}
}

// DeniesBy declares that lists of strings deny or limit requests by the names of entities, with targets such as
// "consumer_groups.name". The control plane keeps such a denial when the entity is renamed. The paths have no
// wildcards, and the clauses test only members of the same record.
func DeniesBy(paths string, targets ...string) Rule {
	return Rule{Type: RuleDenial, Fields: strings.Fields(paths), Targets: targets}
}

// Matches declares the kind of name that the strings in fields match or select. For a map of records, those are its keys.
// Regular expressions and fields of the types Path and MatchedHeaderName need no such rule.
func Matches(kind NameKind, paths string) Rule {
	return Rule{Type: RuleName, Fields: strings.Fields(paths), Kind: kind}
}

// NeedsScheme declares that URLs work only with one of the schemes.
func NeedsScheme(paths string, schemes ...string) Rule {
	return Rule{Type: RuleScheme, Fields: strings.Fields(paths), Schemes: schemes}
}

// NeedsConsumer declares that a plugin works only after an authentication plugin.
func NeedsConsumer() Rule { return Rule{Type: RuleConsumer} }

// NeedsPreflight declares that a plugin works only if OPTIONS requests match a route.
func NeedsPreflight() Rule { return Rule{Type: RulePreflight} }

// NeedsStore declares state that only the control plane's store holds, as a noun phrase such as "its tokens".
// A stateless control plane warns of it.
func NeedsStore(state string) Rule { return Rule{Type: RuleStore, Text: state} }

// If returns a copy of the rule that applies only while one of the fields has one of the values. See [Clause].
func (r Rule) If(paths string, values ...string) Rule {
	return r.with(Clause{Fields: strings.Fields(paths), Is: values})
}

// Unless is the opposite of If.
func (r Rule) Unless(paths string, values ...string) Rule {
	return r.with(Clause{Fields: strings.Fields(paths), Is: values, Not: true})
}

// IfAtLeast returns a copy of the rule that applies only while one of the fields is at least n.
func (r Rule) IfAtLeast(paths string, n float64) Rule {
	return r.with(Clause{Fields: strings.Fields(paths), Min: n})
}

// Because returns a copy of the rule with the reason why its fields are ignored.
func (r Rule) Because(reason string) Rule {
	r.Text = reason
	return r
}

// ConfusedWith returns a copy of the rule with a Lookalike, for names that need not exist yet.
func (r Rule) ConfusedWith(target string) Rule {
	r.Lookalike = target
	return r
}

// In returns a copy of the rule for values of which only a part is the name, such as "name:value".
func (r Rule) In(nameIn func(value string) string) Rule {
	r.NameIn = nameIn
	return r
}

// WithWildcards returns a copy of the rule for names in which * matches any text.
func (r Rule) WithWildcards() Rule {
	r.Wildcards = true
	return r
}

// Guarding returns a copy of the rule for names that leave something open if they cannot match, such as the headers in
// a cache's key. The fields of [DeniesBy] and of credentials need no such mark.
func (r Rule) Guarding() Rule {
	r.Guards = true
	return r
}

func (r Rule) with(c Clause) Rule {
	r.When = append(slices.Clip(r.When), c)
	return r
}
