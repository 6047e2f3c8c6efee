// Package validation checks the entities of translators with the catalog's rules and the limits of
// tenants. Its errors can go into Events and logs: they contain no value of a Secret.
package validation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Validator validates entities. It is safe for concurrent use.
type Validator struct {
	Catalog *catalog.Catalog
	Kinds   *entity.Kinds
}

// Validate implements graph.Options.Validate for objects that are new to the gateway.
func (v Validator) Validate(e graph.Entity) error {
	prepared, err := v.Prepare(e, nil)
	if err != nil {
		return err
	}
	return v.CheckMistakes(e, prepared, nil)
}

// ValidateServed is Validate for objects that may be served already. It leaves CheckMistakes to the write.
func (v Validator) ValidateServed(e graph.Entity) error {
	_, err := v.Prepare(e, nil)
	return err
}

// CheckMistakes applies catalog.Catalog.CheckMistakes to a result of Prepare. It leaves out routes, whose expressions
// are generated.
func (v Validator) CheckMistakes(e graph.Entity, prepared, previous schema.Object) error {
	if e.Kind == "routes" {
		return nil
	}
	return v.Redact(e, v.Catalog.CheckMistakes(v.Kinds.ByKind(e.Kind), e.Fields, prepared, previous))
}

// Prepare returns the stored form of an entity. stored is the entity that it replaces, or nil.
func (v Validator) Prepare(e graph.Entity, stored schema.Object) (schema.Object, error) {
	def := v.Kinds.ByKind(e.Kind)
	if def == nil {
		return nil, fmt.Errorf("entity type %s does not exist; is its plugin enabled?", e.Kind)
	}

	// Translators use Go's types, such as []string, and schemas expect those of decoded JSON.
	text, err := json.Marshal(e.Fields)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", e.Kind, err)
	}
	in := schema.Object{}
	if e.Fields != nil {
		if in, err = schema.DecodeObject(text); err != nil {
			return nil, fmt.Errorf("decode %s: %w", e.Kind, err)
		}
	}

	if e.ID != "" {
		in["id"] = e.ID
	}
	if in["expression"] != nil && in["tie_break"] == nil {
		// With a tie_break, an expression is accepted under every router_flavor.
		in["tie_break"] = cmp.Or(schema.GetString(in, "name"), "-")
	}
	addMissingGroups(in)

	o, err := v.Catalog.Prepare(def, in, stored)
	if err == nil && e.Tenant {
		err = isolation.CheckTenant(def.Schema, o, "which needs the namespace in kubernetes_trusted_namespaces")
	}

	err = v.Redact(e, err)
	if _, invalid := errors.AsType[*schema.Violation](err); invalid {
		err = addQuoteHints(err, hint.For(def.Schema, in, nil))
	}
	return o, err
}

// addQuoteHints appends the hints about YAML's booleans to an error. It leaves out other hints, because they may be
// derived from the value of a Secret.
func addQuoteHints(err error, hints []hint.Hint) error {
	for _, h := range hints {
		if h.Text == hint.QuoteBoolean {
			err = fmt.Errorf("%w; %s", err, h)
		}
	}
	return err
}

// addMissingGroups appends an empty group to the regex of a rewrite for each group that only its
// substitution has. One annotation rewrites all paths of an Ingress, and nginx treats such a group as empty.
func addMissingGroups(fields schema.Object) {
	filters, _ := fields["filters"].(schema.Object)
	rewrite, _ := filters["rewrite"].(schema.Object)
	pattern := schema.GetString(rewrite, "regex")
	substitution := schema.GetString(rewrite, "substitution")
	if pattern == "" || schema.CheckRegexSize(pattern) != nil {
		return
	}
	re, err := schema.CompileRegex(pattern)
	if err != nil {
		return // the schema reports it
	}
	groups := len(re.Names()) - 1
	for n := groups + 1; n <= 9; n++ {
		if strings.Contains(substitution, "$"+strconv.Itoa(n)) {
			rewrite["regex"] = pattern + strings.Repeat("()", n-groups)
		}
	}
}

// Redact returns the catalog's error for an entity without the values that may be secret.
func (v Validator) Redact(e graph.Entity, err error) error {
	secret := v.SecretPaths(e)
	if violation, ok := errors.AsType[*schema.Violation](err); ok && len(secret) > 0 {
		return &schema.Violation{Fields: redactMessages("", violation.Fields, secret).(schema.Object)}
	}
	if refused, ok := errors.AsType[*reject.Error](err); ok && refused.Code == reject.CodeUniqueViolation {
		return fmt.Errorf("another entity in %s has the same %s", e.Kind, strings.Join(slices.Sorted(maps.Keys(refused.Fields)), ", "))
	}
	return err
}

// SecretPaths returns the paths of an entity's fields that come from a Secret. That includes everything
// in a credential but its references and tags.
func (v Validator) SecretPaths(e graph.Entity) []string {
	paths := slices.Clone(e.Sensitive)
	if def := v.Kinds.ByKind(e.Kind); def != nil && e.Kind != "consumers" && v.Catalog.GrantsAccess(e.Kind) {
		for name := range e.Fields {
			if f := def.Schema.Field(name); name != "tags" && (f == nil || f.Type != schema.Foreign) {
				paths = append(paths, name)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// safeMessages start the messages that never quote a value.
var safeMessages = []string{
	"required field missing", "unknown field", "expected a ", "expected an ", "length must be ", "value should be between ", "not supported for ",
	"looks like a variable", "has a vault reference inside", "is not referenceable",
	"is not set and ", "this config runs in place of ",
}

// redactMessages replaces the messages about secret fields, and about the records that contain them.
func redactMessages(path string, messages any, secret []string) any {
	switch messages := messages.(type) {
	case schema.Object:
		out := schema.Object{}
		for name, m := range messages {
			below := path + name + "."
			if name == "@entity" {
				below = path
			}
			out[name] = redactMessages(below, m, secret)
		}
		return out
	case []any:
		out := make([]any, len(messages))
		for i, m := range messages {
			out[i] = redactMessages(path, m, secret)
		}
		return out
	case string:
		if slices.ContainsFunc(secret, func(s string) bool { return overlaps(path, s) }) {
			return safePartOf(messages)
		}
	}

	return messages
}

// safePartOf returns the first sentence of a message, unless that may quote a value.
func safePartOf(message string) string {
	first, _, _ := strings.Cut(message, ". ")
	if strings.ContainsAny(first, `'":`) || !slices.ContainsFunc(safeMessages, func(s string) bool { return strings.HasPrefix(first, s) }) {
		return "invalid (the reason is withheld because it may quote a Secret)"
	}
	return first
}

// overlaps reports whether the field at a path, which ends with a dot, contains a secret field or is part
// of one. Array indexes are ignored.
func overlaps(path, secret string) bool {
	var names strings.Builder
	for name := range strings.SplitSeq(secret, ".") {
		if _, err := strconv.Atoi(name); err != nil {
			names.WriteString(name + ".")
		}
	}
	return strings.HasPrefix(path, names.String()) || strings.HasPrefix(names.String(), path) || strings.HasPrefix(path, secret+".")
}
