package declarative

import (
	"context"
	"errors"
	"io"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ErrSkipsConsumers refuses a startup file that has _info.skip_consumers, if the file only implies DB-less mode. That mode
// ignores the field, and so would delete the consumers that it protects.
var ErrSkipsConsumers = errors.New("_info.skip_consumers leaves the consumers to the Admin API, but a startup file makes that read-only")

// Replace is Load for a document that is a workspace's whole configuration. Errors in _info are
// reported as warnings and otherwise ignored; see Whole.
func (s *Service) Replace(ctx context.Context, document io.Reader) (bulk.DeclareResult, error) {
	return s.replace(ctx, document, nil)
}

// ReplaceIf returns a Replace that commits only if accept returns nil.
func (s *Service) ReplaceIf(accept bulk.Acceptor) func(context.Context, io.Reader) (bulk.DeclareResult, error) {
	return func(ctx context.Context, document io.Reader) (bulk.DeclareResult, error) {
		return s.replace(ctx, document, accept)
	}
}

func (s *Service) replace(ctx context.Context, document io.Reader, accept bulk.Acceptor) (out bulk.DeclareResult, err error) {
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
		d.Accept = accept
		out, err = s.o.Catalog.Declare(ctx, d)
		return err
	})
	return out, err
}
