package declarative

import (
	"context"
	"io"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Migration configures Migrate.
type Migration struct {
	// DryRun validates without writing.
	DryRun bool
	// Replace deletes the workspace's entities that the document lacks.
	Replace bool
	// Keep is called for every entity, without its children. Returning false omits the entity.
	Keep func(kind string, entity schema.Object) bool
	// Defined, unless it is nil, receives the plugins and kinds with which the document is read, including the plugins
	// that it defines. It is called after Keep has seen the definitions, and before any other entity.
	Defined func(*pluginset.Set, *entity.Kinds)
}

// Migrate is Merge for a trusted caller that needs a complete report: its *Error lists every
// refused entity, however many there are. A dry run also works without a database.
func (s *Service) Migrate(ctx context.Context, document io.Reader, m Migration) (out bulk.DeclareResult, err error) {
	if s.o.DBLess && !m.DryRun {
		return out, ErrMergeUnsupported
	}
	filtered := *s
	filtered.keep = m.Keep
	filtered.defined = m.Defined
	o := declareOptions{merge: !s.o.DBLess && !m.Replace}
	_, err = filtered.parseAndDeclare(ctx, document, o, func(d bulk.Declaration) (err error) {
		if !m.DryRun {
			out, err = s.o.Catalog.Declare(ctx, d)
			return err
		}
		preview, err := s.o.Catalog.Preview(ctx, d)
		if err == nil {
			out.Tally = preview.Tally
		}
		return err
	})
	return out, err
}
