package declarative

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// WriteDump writes the smallest JSON document that restores a selection of a workspace ("" for the default one),
// after its transaction. It sets o.KindsWithID, o.Lookup, o.Warn and o.Emit itself. ctx must come from bulk.WithSync.
func (s *Service) WriteDump(ctx context.Context, w io.Writer, workspace string, o bulk.DumpOptions) error {
	id, name, err := s.o.Catalog.Workspace(ctx, cmp.Or(workspace, defaultWorkspace))
	if err != nil {
		return fmt.Errorf("workspace %s: %w", workspace, err)
	}

	file := newDumpFile(s.codec)
	shaper := newDeckShaper(file)
	o.Emit = shaper.add
	o.Warn = func(warning review.Warning) { s.warn(ctx, warning.Message) }
	o.KindsWithID = kindsWithDeckID
	o.Lookup = map[string][]string{}
	for _, kind := range lookupKinds {
		o.Lookup[kind] = nil
	}

	dump, err := s.o.Catalog.Dump(ctx, id, o)
	if err != nil {
		return err
	}
	if err := shaper.finish(); err != nil {
		return err
	}

	file.setMeta(dump, name)
	return file.WriteJSON(w)
}

// WriteCustomPlugin writes a YAML file that has only one entity of custom_plugins.
func WriteCustomPlugin(w io.Writer, plugin schema.Object) error {
	file := newDumpFile(spool.NewCodec())
	if err := file.add(entity.KindCustomPlugins, plugin); err != nil {
		return err
	}
	file.setMeta(&bulk.Dump{}, defaultWorkspace)
	return file.WriteYAML(w)
}

// setMeta sets the members that are not lists of entities. The lists must be complete.
func (f *DumpFile) setMeta(dump *bulk.Dump, workspace string) {
	document := schema.Object{"_format_version": versions[len(versions)-1]}
	if dump.Stored {
		document["_transform"] = false
	}
	if workspace != defaultWorkspace {
		document["_workspace"] = workspace
	}

	info := schema.Object{}
	if len(dump.Selection.Tags) > 0 {
		info["select_tags"] = dump.Selection.Tags
	}
	if dump.Selection.SkipConsumers {
		info["skip_consumers"] = true // without it, applying the dump would delete all consumers; decK would too, but it refuses this field
	}
	if slices.ContainsFunc(f.keys(), entity.DefinesPlugins) {
		info["include_plugin_definitions"] = true // decK refuses the definitions without it
	}

	mark := schema.Object{}
	if dump.KeepExistingIDs {
		mark["keep_existing_ids"] = true
	}
	if dump.HasBareHashes {
		mark[keyPasswordHashes] = true
	}
	if len(mark) > 0 {
		document["_plugin_configs"] = schema.Object{dumpMark: mark}
	}

	lookup := schema.Object{}
	for kind, tags := range dump.Selection.Lookup {
		if len(tags) > 0 {
			lookup[kind] = tags
			info["default_lookup_tags"] = lookup
		}
	}

	if len(info) > 0 {
		document["_info"] = info
	}
	f.meta = document
}
