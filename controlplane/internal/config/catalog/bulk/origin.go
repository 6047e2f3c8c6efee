package bulk

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
)

// Origins holds the origin of each entity that a declaration has tried to write. A nil value records nothing.
type Origins struct {
	// declared holds the indexes of the document's own entities. There may be millions, so the key is a hash of kind and ID.
	declared map[model.Hash]uint32
	// derived holds the entities that are written because of another entity's field, such as a certificate's snis.
	derived map[model.Ref]review.Origin
}

type originsKey struct{}

// WithOrigins returns a context in which Declare and Preview record origins, and leave their EntitySource readable.
func WithOrigins(ctx context.Context) context.Context {
	return context.WithValue(ctx, originsKey{}, &Origins{declared: map[model.Hash]uint32{}, derived: map[model.Ref]review.Origin{}})
}

// OriginsOf returns what was recorded in a context, or nil.
func OriginsOf(ctx context.Context) *Origins {
	o, _ := ctx.Value(originsKey{}).(*Origins)
	return o
}

// Find returns the origin of an entity.
func (o *Origins) Find(written model.Ref) (_ review.Origin, ok bool) {
	if o == nil {
		return review.Origin{}, false
	}
	if origin, ok := o.derived[written]; ok {
		return origin, true
	}

	index, ok := o.declared[model.HashOf(written.Kind, written.ID)]
	return review.Origin{Kind: written.Kind, Index: int(index)}, ok
}

func (o *Origins) note(written model.Ref, origin review.Origin) {
	if o == nil {
		return
	}
	if origin.Field != "" {
		o.derived[written] = origin
		return
	}
	o.declared[model.HashOf(written.Kind, written.ID)] = uint32(origin.Index)
}

func originAt(k *model.Kind, index int) review.Origin {
	return review.Origin{Kind: k.Name, Index: index}
}
