package declarative

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// RefusalError means that a valid entity of a document may not be stored, for example for lack of permission.
type RefusalError struct {
	*store.EntityError
	label string
}

// Line returns a message about the entity in the form of Error.Lines.
func (e *RefusalError) Line(message string) string {
	if e.Field == "" || strings.HasPrefix(message, e.Field+": ") {
		return e.label + message
	}
	return e.label + e.Field + ": " + message
}

// locateRefusal returns a *RefusalError if an entity of known origin caused err, or else err.
func (f *flattener) locateRefusal(ctx context.Context, err error) error {
	refused, ok := errors.AsType[*store.EntityError](err)
	if !ok {
		return err
	}
	origin, ok := bulk.OriginsOf(ctx).Find(catalog.Ref{Kind: refused.Kind, ID: refused.ID})
	if !ok {
		return err
	}
	refused.Field = cmp.Or(origin.Field, refused.Field)
	return &RefusalError{refused, f.labelOf(origin)}
}

// labelOf returns the start of a line about an entity of the document.
func (f *flattener) labelOf(origin review.Origin) string {
	found := f.entitiesAt(origin.Kind, map[int]bool{origin.Index: true})
	return f.describeFailure(bulk.Failure{Kind: origin.Kind, Index: origin.Index}, found).label()
}

// LinesOf returns the reasons for which a document was refused, or nil if err has another cause.
func LinesOf(err error) []string {
	if invalid, ok := errors.AsType[*Error](err); ok {
		return invalid.Lines
	}
	if refused, ok := errors.AsType[*RefusalError](err); ok {
		return []string{refused.Line(refused.Error())}
	}
	return nil
}
