package declarative

import (
	"cmp"
	"context"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Dump returns the smallest document that restores a selection of a workspace ("" for the default one).
// It sets o.KindsWithID, o.Lookup and o.Warn itself. ctx must come from bulk.WithSync.
func (s *Service) Dump(ctx context.Context, workspace string, o bulk.DumpOptions) (schema.Object, error) {
	id, name, err := s.o.Catalog.Workspace(ctx, cmp.Or(workspace, defaultWorkspace))
	if err != nil {
		return nil, fmt.Errorf("workspace %s: %w", workspace, err)
	}
	o.Warn = func(w review.Warning) { s.warn(ctx, w.Message) }
	o.KindsWithID = kindsWithDeckID
	o.Lookup = map[string][]string{}
	for _, kind := range lookupKinds {
		o.Lookup[kind] = nil
	}
	dump, err := s.o.Catalog.Dump(ctx, id, o)
	if err != nil {
		return nil, err
	}
	document := dump.Entities
	shapeForDeck(document)
	document["_format_version"] = versions[len(versions)-1]
	if dump.Stored {
		document["_transform"] = false
	}
	if name != defaultWorkspace {
		document["_workspace"] = name
	}
	info := schema.Object{}
	if len(o.Tags) > 0 {
		info["select_tags"] = o.Tags
	}
	if o.SkipConsumers {
		info["skip_consumers"] = true // without it, applying the dump would delete them all; so would decK, which refuses the field
	}
	if dump.KeepExistingIDs {
		info["keep_existing_ids"] = true
		document["_plugin_configs"] = schema.Object{dumpMark: schema.Object{"keep_existing_ids": true}}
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
	return document, nil
}

// ToYAML converts a JSON object to block YAML with sorted keys.
func ToYAML(document []byte) ([]byte, error) {
	v, err := schema.DecodeLimited(document, len(document))
	if err != nil {
		return nil, err
	}
	o, ok := v.(schema.Object)
	if !ok {
		return nil, errNoObject
	}
	var w yamlWriter
	err = w.writeMapping(o, 0)
	return w.b, err
}
