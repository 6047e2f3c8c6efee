package definitions

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// check judges the end of a transaction that has changed definitions. The steps on the way need not fit.
type check struct {
	s             *Store
	tx            store.Tx
	before, after *pluginset.Defined
	// isBulk makes an error name its entity, as those of a document do.
	isBulk bool
}

func (c *check) run(ctx context.Context) error {
	for _, d := range c.after.All() {
		switch other := c.after.Get(d.Name); {
		case other != d:
			return c.refuse(other, "name", fmt.Sprintf("'%s' is the name of both a custom and a cloned plugin", d.Name))
		case c.before.Get(d.Name) == nil && c.s.Plugins.Definer().IsTaken(d.Name):
			return c.refuse(d, "name", fmt.Sprintf("'%s' is the name of a bundled or installed plugin", d.Name))
		}
	}

	// The configs of a new plugin count too: they may remain from one that was installed as files.
	changed := c.after.ChangedSince(c.before)
	configs, err := ConfigsNaming(c.tx, changed)
	if err != nil {
		return err
	}

	plugins := c.s.Plugins.At(c.after)
	configSchema := c.s.Kinds.WithPlugins(plugins.Schema).ByKind("plugins").Schema
	maps.DeleteFunc(changed, func(name string, _ bool) bool { return !c.hasNewSchema(name) })
	for _, o := range configs {
		if err := cmp.Or(ctx.Err(), c.checkUse(o, plugins)); err != nil {
			return err
		}
		if name := schema.GetString(o, "name"); changed[name] {
			_, err := Revalidate(configSchema, o)
			if err == nil && countReferences(plugins, o) < countReferences(c.s.Plugins.At(c.before), o) {
				err = schema.Violate("config", "a field with a vault reference is no longer referenceable")
			}
			if err != nil {
				reason := reject.Mask(err, configSchema, plugins, o)
				return c.refuse(c.after.Get(name), "schema", fmt.Sprintf("%s would be invalid: %v", describe(o), reason))
			}
		}
	}
	return nil
}

// checkUse refuses the deletion or the renaming of a plugin that a config names, and another original for its clone.
func (c *check) checkUse(o schema.Object, plugins *pluginset.Set) error {
	own := schema.GetString(o, "name")
	for _, name := range namesIn(o) {
		was := c.before.Get(name)
		now := c.after.Get(name)
		switch {
		case was == nil:
		case now == nil && name == own:
			return c.blame(was, "", reject.StillReferenced(was.Kind, name, "plugins", schema.GetString(o, "id")))
		case now == nil && plugins.ByName(name) == nil:
			return c.refuse(was, "name", fmt.Sprintf("'%s' is in use: remove it from the ordering of %s first", name, describe(o)))
		case now != nil && name == own && now.Ref != was.Ref:
			return c.refuse(now, "ref", fmt.Sprintf("cannot change while '%s' is in use: delete %s first", name, describe(o)))
		}
	}
	return nil
}

// hasNewSchema reports whether the configs of a plugin were validated by another schema than the one that it has now.
func (c *check) hasNewSchema(name string) bool {
	now := c.after.Get(name)
	was := c.before.Get(name)
	if now == nil || was == nil {
		return now != nil
	}
	return shapeOf([]byte(now.Body)) != shapeOf([]byte(was.Body))
}

func (c *check) refuse(d *pluginset.Definition, field, reason string) error {
	return c.blame(d, field, schema.Violate(field, schema.Shorten(reason)))
}

func (c *check) blame(d *pluginset.Definition, field string, err error) error {
	if c.isBulk {
		return &store.EntityError{Kind: d.Kind, ID: d.ID, Field: field, Err: err}
	}
	return err
}

// countReferences returns how many vault references of a config a node would resolve. It would take the others for the secret itself.
func countReferences(plugins *pluginset.Set, config schema.Object) (n int) {
	if s, isKnown := plugins.Schema(schema.GetString(config, "name")); isKnown {
		s.ReplaceReferences(config, func(reference string) string {
			n++
			return reference
		})
	}
	return n
}

func describe(config schema.Object) string {
	return "plugin " + cmp.Or(schema.GetString(config, "instance_name"), schema.GetString(config, "id"))
}

// Revalidate returns a stored config as a schema of the kind plugins would store it.
func Revalidate(configSchema *schema.Schema, stored schema.Object) (schema.Object, error) {
	in := schema.Clone(stored)
	delete(in, schema.WorkspaceID)
	return configSchema.Process(in, schema.DeclareStored, nil)
}

// ConfigsNaming returns the plugin configs of all workspaces that have one of some names, or one of those in their ordering.
func ConfigsNaming(tx store.Tx, names map[string]bool) (configs []schema.Object, err error) {
	var quoted [][]byte
	for name := range names {
		quoted = append(quoted, []byte(`"`+name+`"`))
	}
	if quoted == nil {
		return nil, nil
	}

	err = tx.List("plugins", "", math.MaxInt, func(_ string, body []byte) bool {
		if !slices.ContainsFunc(quoted, func(name []byte) bool { return bytes.Contains(body, name) }) {
			return true
		}
		o, _ := schema.DecodeObject(body) // an invalid body names no plugin
		if slices.ContainsFunc(namesIn(o), func(name string) bool { return names[name] }) {
			configs = append(configs, o)
		}
		return true
	})
	return configs, err
}

// namesIn returns the name of a config's plugin, and those in its ordering.
func namesIn(config schema.Object) []string {
	names := []string{schema.GetString(config, "name")}
	for _, side := range []string{"before", "after"} {
		list, _ := schema.Get(config, "ordering."+side+"."+entity.OrderedPhase).([]any)
		for _, name := range list {
			names = append(names, fmt.Sprint(name))
		}
	}
	return names
}
