package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// EntityKindOfDelete returns the entity kind that a Delete or DeleteAll transaction deletes. ok is false for
// other transactions.
func EntityKindOfDelete(info store.Info) (kind string, ok bool) {
	return strings.CutPrefix(info.Summary, "delete ")
}

// GrantsAccess reports whether entities of a kind give a client access, so that deleting one revokes
// it. These kinds are consumers, their credentials and their group memberships.
func (c *Catalog) GrantsAccess(name string) bool { return c.kinds.GrantsAccess(name) }

// RevokesAccess is GrantsAccess, and also true for the tokens that were issued to a credential.
func (c *Catalog) RevokesAccess(name string) bool {
	k := c.kinds.ByName[name]
	return k != nil && (c.GrantsAccess(name) || (k.Schema.Runtime && consumerdata.Includes(c.o.Kinds, name, nil)))
}

// RepeatDeletions deletes the entities that find returns, by kind, in any workspace. Their first deletion has passed the
// guards already.
func (c *Catalog) RepeatDeletions(ctx context.Context, find func(store.Tx) (map[string][]string, error)) (store.Position, error) {
	return c.unguarded.Update(ctx, store.Info{Summary: history.LostDeletionsSummary}, func(tx store.WriteTx) error {
		ids, err := find(tx)
		if err != nil {
			return err
		}

		for _, k := range slices.Backward(c.kinds.All) { // referrers first
			for _, id := range ids[k.Name] {
				if err := c.remove(tx, k, id); err != nil && !errors.Is(err, store.ErrNotFound) {
					return fmt.Errorf("delete %s %s: %w", k.Name, id, err)
				}
			}
		}
		return nil
	})
}

// Review implements API.
func (c *Catalog) Review(ctx context.Context, changes []store.Change, warn func(review.Warning)) (review.Review, error) {
	defined, err := c.withDefined(c.o.Plugins.With(definitions.SourcesIn(changes)).Defined())
	if err != nil {
		return review.Review{}, err
	}
	return review.New(defined.withStoredKinds().view, defined.denials, c.revocations).Changes(ctx, changes, warn)
}
