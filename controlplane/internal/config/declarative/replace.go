package declarative

import (
	"context"
	"io"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Replace is Load for a document that is a workspace's whole configuration. Errors in _info are
// reported as warnings and otherwise ignored; see Whole.
func (s *Service) Replace(ctx context.Context, document io.Reader) (out bulk.DeclareResult, err error) {
	warn, _ := ctx.Value(warningsKey{}).(func(string))
	whole := s.Whole(func(problems any) {
		if warn == nil {
			return
		}
		for _, line := range errorLines("", schema.Object{"_info": problems}) {
			warn(line + "; ignored in a whole configuration")
		}
	})

	_, err = whole.parseAndDeclare(ctx, document, declareOptions{}, func(d bulk.Declaration) (err error) {
		out, err = s.o.Catalog.Declare(ctx, d)
		return err
	})
	return out, err
}
