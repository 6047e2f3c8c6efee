package plan

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// Secrets finds secrets by reference, such as {vault://env/name}. It is safe for
// concurrent use.
type Secrets interface {
	// Use returns a secret, from memory or from its vault. It refuses one that is not UTF-8, because entities are JSON.
	Use(reference string) (string, error)
	// Configure sets the vault entities, by prefix, and returns the prefixes whose vault changed.
	Configure(vaults map[string]*entity.Vault) (changed map[string]bool)
	// Keep declares which references are still in use.
	Keep(references map[string]bool)
	// Recheck schedules the secrets to be read again, regardless of their TTL.
	Recheck(references []string)
}

// entityWithReferences is an entity that refers to secrets, in its unresolved form. The tables hold the
// resolved form.
type entityWithReferences struct {
	change     config.Change
	references []string
	// missing describes the references that could not be resolved.
	missing []string
	// values are the secrets, which must not appear in the reason for holding the entity back.
	values []string
}

// unresolvedFailure returns a failure if any of the entity's references is unresolved, and nil otherwise. s
// may be nil.
func (s *entityWithReferences) unresolvedFailure() *failure {
	if s == nil || len(s.missing) == 0 {
		return nil
	}
	return &failure{message: "cannot resolve secret " + strings.Join(s.missing, "; ")}
}

// redactReason returns the reason for holding an entity back without the entity's secret fields and the
// values of its vault references.
func (n *buildState) redactReason(h *heldEntry) string {
	var secrets mask.Secrets
	if o, err := schema.DecodeObject(h.change.Body); err == nil && n.b.schemas[h.Kind] != nil {
		secrets = mask.SecretsOf(n.schemaOf(h.Kind), o)
	}
	// With a secret missing, the entity was never built, so the reason contains none of the others.
	if s := n.withSecrets[h.Kind+"/"+h.ID]; s != nil && len(s.missing) == 0 {
		secrets = secrets.With(s.values...)
	}
	return secrets.RedactExcerpts(h.Message)
}

// Redact returns a message of the plugin without the secret values of its config.
func (i *Instance) Redact(message string) string {
	if i.env == nil {
		return message
	}
	return i.env.Redact(message)
}

var referencePrefix = []byte("{vault://")

// errEmptySecret is the error for an environment variable or file that exists but is empty.
var errEmptySecret = errors.New("it is empty")

// resolveSecrets returns the body with its references replaced by secrets. The second result is nil if
// there are no references.
func (n *buildState) resolveSecrets(c *config.Change) ([]byte, *entityWithReferences) {
	body, s := n.resolveOnce(c)
	// A secret may rotate between the lookups of two of its fields. Repeat until two passes agree, so that
	// an old user name is not paired with a new password.
	for pass := 1; pass < maxResolvePasses && s != nil && len(s.references) > 1; pass++ {
		previous := body
		body, s = n.resolveOnce(c)
		if bytes.Equal(body, previous) {
			break
		}
	}
	return body, s
}

// maxResolvePasses bounds resolveSecrets for secrets that change at every read.
const maxResolvePasses = 4

func (n *buildState) resolveOnce(c *config.Change) ([]byte, *entityWithReferences) {
	// A vault resolves the references in its own config.
	if n.b.options.Secrets == nil || c.Kind == entity.Vaults.Kind() || !bytes.Contains(c.Body, referencePrefix) {
		return c.Body, nil
	}
	o, err := schema.DecodeObject(c.Body)
	if err != nil {
		return c.Body, nil // decode reports the error
	}

	entitySchema := n.schemaOf(c.Kind)
	s := &entityWithReferences{change: *c}
	failed := map[string]error{}
	optional := c.Kind == "plugins" && n.registry.hasControlPlaneSecrets(schema.GetString(o, "name"))
	entitySchema.ReplaceReferences(o, func(reference string) string {
		s.references = append(s.references, reference)
		value, err := n.b.options.Secrets.Use(reference)
		if err == nil && value == "" {
			err = errEmptySecret
		}
		if err != nil && optional {
			return reference
		}
		if err != nil {
			failed[reference] = err
			return ""
		}
		s.values = append(s.values, value)
		return value
	})
	if len(s.references) == 0 {
		return c.Body, nil
	}

	if len(failed) > 0 {
		removeUnusedSecrets(entitySchema, o)
		for _, reference := range usedReferences(entitySchema, c.Body) {
			if err := failed[reference]; err != nil {
				s.missing = append(s.missing, fmt.Sprintf("%s: %v", reference, err))
			}
		}
	}

	body, err := schema.EncodeJSON(o)
	if err != nil {
		return c.Body, nil
	}
	s.change.Body = bytes.Clone(c.Body)
	return body, s
}

func (r *registry) hasControlPlaneSecrets(plugin string) bool {
	p, why := r.find(plugin)
	return why == nil && p.Traits.ControlPlaneSecrets
}

// allWithSecrets returns the entities of the new plan that refer to secrets.
func (n *buildState) allWithSecrets() map[string]*entityWithReferences {
	if len(n.from.withSecrets) == 0 && len(n.withSecrets) == 0 {
		return nil
	}
	all := maps.Clone(n.from.withSecrets)
	if all == nil {
		all = map[string]*entityWithReferences{}
	}
	for kind, changes := range n.changes {
		for _, c := range changes {
			delete(all, kind+"/"+c.id)
		}
	}
	maps.Copy(all, n.withSecrets)
	return all
}

// configureVaults passes vault changes to Secrets, and appends the entities that refer to a changed
// vault.
func (n *buildState) configureVaults(changes []config.Change) []config.Change {
	if n.b.options.Secrets == nil {
		return changes
	}

	touched := n.full
	for i := range changes {
		touched = touched || changes[i].Kind == entity.Vaults.Kind()
	}
	if !touched {
		return changes
	}

	vaults := vaultsOf(n.from)
	inUpdate := map[string]bool{}
	for i := range changes {
		c := &changes[i]
		if !n.full {
			inUpdate[c.Kind+"/"+c.ID] = true
		}
		if c.Kind != entity.Vaults.Kind() {
			continue
		}

		for prefix, v := range vaults {
			if v.ID == c.ID {
				delete(vaults, prefix)
			}
		}
		if v := new(entity.Vault); c.Op == config.Put && json.Unmarshal(c.Body, v) == nil {
			vaults[v.Prefix] = v
		}
	}

	changed := n.b.options.Secrets.Configure(vaults)
	if n.full || len(changed) == 0 {
		return changes
	}

	moved := n.from.entitiesUsingSecrets(func(text string) bool {
		r, err := schema.ParseReference(text)
		return err == nil && changed[r.Vault]
	})
	moved = slices.DeleteFunc(moved, func(c config.Change) bool { return inUpdate[c.Kind+"/"+c.ID] })
	n.clearFailures(moved)
	return slices.Concat(changes, moved)
}

// entitiesUsingSecrets returns the entities that use a matching reference, in their current version or in
// the previous one that is still in force.
func (p *Plan) entitiesUsingSecrets(matches func(reference string) bool) []config.Change {
	found := map[string]config.Change{}
	for key, s := range p.withSecrets {
		if slices.ContainsFunc(s.references, matches) {
			found[key] = s.change
		}
	}
	for key, h := range p.holds.unbuilt.All {
		if h.previous != nil && slices.ContainsFunc(h.previous.references, matches) {
			found[key] = h.change
		}
	}
	var changes []config.Change
	for _, key := range slices.Sorted(maps.Keys(found)) {
		changes = append(changes, found[key])
	}
	return changes
}

// restoreVaults undoes configureVaults.
func (n *buildState) restoreVaults() {
	if n.b.options.Secrets != nil {
		n.b.options.Secrets.Configure(vaultsOf(n.old))
	}
}

func vaultsOf(p *Plan) map[string]*entity.Vault {
	vaults := map[string]*entity.Vault{}
	if t := p.tables[entity.Vaults.Kind()]; t != nil {
		t.byID.All(func(_ string, e any) bool {
			if v, ok := e.(*entity.Vault); ok {
				vaults[v.Prefix] = v
			}
			return true
		})
	}
	return vaults
}

// retainUsedSecrets tells Secrets which references the active plan uses.
func (n *buildState) retainUsedSecrets(p *Plan) {
	possibleUsers := len(p.withSecrets) + len(n.old.withSecrets) + p.holds.unbuilt.Len() + n.old.holds.unbuilt.Len()
	if n.b.options.Secrets == nil || possibleUsers == 0 {
		return
	}
	used := map[string]bool{}
	for _, s := range p.withSecrets {
		for _, r := range s.references {
			used[r] = true
		}
	}
	for _, h := range p.holds.unbuilt.All {
		if h.previous != nil {
			for _, r := range h.previous.references {
				used[r] = true
			}
		}
	}
	n.b.options.Secrets.Keep(used)
}

// Refresh rebuilds the entities that refer to secrets that have changed.
func (b *Builder) Refresh(ctx context.Context, references map[string]bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.rebuild(ctx, b.Current().entitiesUsingSecrets(func(r string) bool { return references[r] }))
}

// rebuild builds entities again without changing the revision. The caller must hold b.mu.
func (b *Builder) rebuild(ctx context.Context, changes []config.Change) error {
	if len(changes) == 0 {
		return nil
	}
	p := b.Current()
	_, err := b.apply(ctx, config.Update{From: p.Position, To: p.Position, Source: p.Source}, changes)
	return err
}
