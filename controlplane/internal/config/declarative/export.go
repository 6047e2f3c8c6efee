package declarative

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// versions are the supported format versions. WriteExport writes the last.
var versions = []string{"1.1", "2.1", "3.0"}

// WriteExport writes the configuration of a workspace, "" for the default one, as a YAML document that Load
// accepts. Global entities are exported with the default workspace. The output is deterministic. It
// leaves out the entities of the Kubernetes controller, and those that refer to them. Each write has whole lines.
func (s *Service) WriteExport(ctx context.Context, dst io.Writer, workspace string) error {
	if workspace == "" {
		workspace = defaultWorkspace
	}

	id, name, err := s.o.Catalog.Workspace(ctx, workspace)
	if err != nil {
		return fmt.Errorf("workspace %s: %w", workspace, err)
	}

	in := s.o.Catalog.In(id)
	w := yamlWriter{b: fmt.Appendf(nil, "_format_version: '%s'\n_transform: false\n", versions[len(versions)-1])}
	if name != defaultWorkspace {
		if err := w.writeMapping(schema.Object{"_workspace": name}, 0); err != nil {
			return fmt.Errorf("write the workspace: %w", err)
		}
	}

	omitted := map[any]bool{}
	for _, def := range s.kinds {
		if name != defaultWorkspace && !def.Schema.Workspaceable {
			continue
		}
		if err := s.writeKind(ctx, &w, dst, in, def, omitted); err != nil {
			return err
		}
	}
	return w.flush(dst)
}

// writeKind writes the entities of a kind, or nothing if there are none. omitted collects the IDs of
// those that it leaves out.
func (s *Service) writeKind(ctx context.Context, w *yamlWriter, dst io.Writer, in catalog.API, def *entity.Def, omitted map[any]bool) error {
	first := true
	return eachEntity(ctx, in, def, func(o schema.Object) error {
		omit := managed.IsObject(o)
		for name, v := range o {
			f := def.Schema.Field(name)
			ref, _ := v.(schema.Object)
			switch {
			case f != nil && f.Transient:
				delete(o, name)
			case f != nil && f.Type == schema.Foreign && ref != nil:
				o[name] = ref["id"] // as in Kong's exports
				omit = omit || omitted[ref["id"]]
			}
		}

		if def.Schema.TTL && o["ttl"] != nil { // a ttl would start again when the export is loaded
			at, err := s.o.Catalog.ExpiresAt(def.Kind(), schema.GetString(o, "id"))
			if errors.Is(err, store.ErrNotFound) {
				omit = true
			} else if err != nil {
				return fmt.Errorf("read %s: %w", def.Kind(), err)
			}
			delete(o, "ttl")
			o[schema.ExpiresAt] = at
		}

		if omit {
			omitted[o["id"]] = true
			return nil
		}

		removeDeprecated(def, o)
		if first {
			w.b = append(append(w.b, def.Kind()...), ":\n"...)
			first = false
		}
		if err := w.writeEntity(dst, o); err != nil {
			return fmt.Errorf("write %s: %w", def.Kind(), err)
		}
		return nil
	})
}

// removeDeprecated deletes the shorthand fields, which exist only for older clients.
func removeDeprecated(def *entity.Def, o schema.Object) {
	for i := range def.Schema.Shorthands {
		delete(o, def.Schema.Shorthands[i].Field.Name)
	}
}
