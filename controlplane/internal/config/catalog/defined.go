package catalog

import (
	"context"
	"reflect"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options.Plugins and Options.Kinds follow the newest revision. A write that can have other definitions, such as a batch
// or a document that defines a plugin and uses it, works on a copy of the Catalog that has those.

// definedKinds holds what the catalog derives from one set of definitions.
type definedKinds struct {
	plugins            *pluginset.Set
	defs               *entity.Kinds
	kinds, storedKinds *model.Kinds
}

// definedIn returns a catalog with the definitions of a transaction, and those that it is about to write.
func (c *Catalog) definedIn(tx store.Tx, added ...pluginset.Source) (*Catalog, error) {
	definer := c.o.Plugins.Definer()
	if definer == nil {
		return c, nil
	}

	defined, err := definitions.Read(tx, definer, c.o.Plugins.Defined())
	if err != nil {
		return nil, err
	}
	return c.withDefined(c.o.Plugins.At(defined).With(added).Defined())
}

func (c *Catalog) withDefined(defined *pluginset.Defined) (_ *Catalog, err error) {
	if defined.Digest() == c.o.Plugins.Defined().Digest() {
		return c, nil
	}

	last := c.lastDefined.Load()
	if last == nil || last.plugins.Defined().Digest() != defined.Digest() {
		if last, err = c.compileAt(defined); err != nil {
			return nil, err
		}
		c.lastDefined.Store(last)
	}

	view := *c.view
	view.Kinds = last.kinds
	other := *c
	other.o.Plugins = last.plugins
	other.o.Kinds = last.defs
	other.kinds = last.kinds
	other.storedKinds = last.storedKinds
	other.view = &view
	other.denials.Kinds = last.kinds
	other.validator = c.validator.With(last.defs, last.plugins)
	return &other, nil
}

func (c *Catalog) compileAt(defined *pluginset.Defined) (_ *definedKinds, err error) {
	d := &definedKinds{plugins: c.o.Plugins.At(defined)}
	d.defs = c.o.Kinds.WithPlugins(d.plugins.Schema)
	if d.kinds, err = model.Compile(d.defs.All(), d.plugins); err != nil {
		return nil, err
	}
	d.storedKinds, err = model.Compile(StoredKinds(d.defs, d.plugins).All(), d.plugins)
	return d, err
}

// readsDefinitions reports whether a write of a kind validates plugin configs.
func readsDefinitions(kind string) bool { return kind == model.Plugins || kind == model.Partials }

// declaredDefinitions returns the definitions of a document. It loads their code, so that no transaction waits for that.
func (c *Catalog) declaredDefinitions(ctx context.Context, entities bulk.EntitySource) ([]pluginset.Source, error) {
	sources, err := definitions.Declared(entities.Each)
	if len(sources) == 0 {
		return nil, err
	}

	for _, d := range c.o.Plugins.With(sources).Defined().All() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		_, _ = d.Plugin() // the validation of its entity reports an error
	}
	return sources, nil
}

// refitConfigs calls refit for the custom plugin that was just written.
func (w *entityWrite) refitConfigs() error {
	if w.stored["schema"] == w.out["schema"] {
		return nil
	}

	c, err := w.c.definedIn(w.tx)
	if err != nil {
		return err
	}
	return c.refit(w.tx, w.c.o.Plugins, schema.GetString(w.out, "name"))
}

// refit adapts the configs of a custom plugin to its edited schema. They get the defaults of new fields, and lose the
// removed fields that had their default. A config that is invalid even so stays, and the end of the revision is judged.
func (c *Catalog) refit(tx store.WriteTx, before *pluginset.Set, name string) error {
	old, wasKnown := before.Schema(name)
	edited, isKnown := c.o.Plugins.Schema(name)
	if !wasKnown || !isKnown || old == edited {
		return nil
	}

	configs, err := definitions.ConfigsNaming(tx, map[string]bool{name: true})
	if err != nil {
		return err
	}

	k := c.kinds.ByName[model.Plugins]
	for _, stored := range configs {
		if stored["name"] != name {
			continue
		}

		o := schema.Clone(stored)
		dropRemovedDefaults(old.Field("config"), edited.Field("config"), o["config"])
		valid, err := definitions.Revalidate(k.Schema, o)
		if err != nil || reflect.DeepEqual(valid["config"], stored["config"]) {
			continue
		}

		o["config"] = valid["config"]
		if err := k.Put(tx, o); err != nil {
			return err
		}
	}
	return nil
}

// dropRemovedDefaults deletes the members of a record that the edited field lacks, if they have no value of their own.
// edited is nil if the whole record was removed.
func dropRemovedDefaults(old, edited *schema.Field, value any) {
	if elements, isList := value.([]any); isList && old.Elements != nil && edited != nil {
		for _, element := range elements {
			dropRemovedDefaults(old.Elements, edited.Elements, element)
		}
	}

	record, _ := value.(schema.Object)
	for i := range old.Fields {
		member := &old.Fields[i]
		var kept *schema.Field
		if edited != nil {
			kept = (&schema.Schema{Fields: edited.Fields}).Field(member.Name)
		}

		dropRemovedDefaults(member, kept, record[member.Name])
		if kept == nil && isDefault(member, record[member.Name]) {
			delete(record, member.Name)
		}
	}
}

func isDefault(f *schema.Field, value any) bool {
	if record, isRecord := value.(schema.Object); value == nil || (isRecord && len(record) == 0) {
		return true
	}
	given, _ := schema.EncodeJSON(value)        // it was decoded from JSON
	standard, _ := schema.EncodeJSON(f.Default) // schema.Null does not encode
	return string(given) == string(standard)
}
