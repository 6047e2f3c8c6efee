package catalog

import (
	"context"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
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

// Review implements API.
func (c *Catalog) Review(ctx context.Context, changes []store.Change, warn func(review.Warning)) (review.Review, error) {
	return review.New(c.withStoredKinds().view, c.denials, c.revocations).Changes(ctx, changes, warn)
}
