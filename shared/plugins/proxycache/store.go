package proxycache

import (
	"context"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// store keeps entries in memory or in Redis. It is safe for concurrent use.
type store interface {
	// load returns the variants of a resource, fresh or not, or nil. What it allocates is charged to x
	// until the phase ends. Unless url is zero, it returns only what invalidate(url) would drop.
	load(x *pdk.Exchange, a cacheAddress, url key) (*entry, error)
	// save adds a variant. The store owns e afterwards. It returns pdk.ErrOverloaded if x cannot
	// reserve the memory for that. It discards a personal entry for which it has no room.
	save(x *pdk.Exchange, e *entry) error
	// remove drops all variants of a resource.
	remove(a cacheAddress) error
	// invalidate drops all entries with the given entry.url.
	invalidate(url key) error
	// find returns an entry under a selector's key, or nil.
	find(ctx context.Context, s *entrySelector) (*entry, error)
	// evict drops the selected entries and reports whether there were any.
	evict(ctx context.Context, s *entrySelector) (bool, error)
}

// cacheAddress locates a resource in a store.
type cacheAddress struct {
	// key is Kong's cache key, which clients and the Admin API see. It omits the host and is ambiguous
	// for some queries.
	// id is a hash that identifies the resource unambiguously.
	key, id   key
	workspace string
	// separate is set if id depends on the request's credentials or body, so that clients can make any number of
	// resources under one key.
	separate bool
	// personal is set if id depends on the request's unverified credentials. Such an entry gets only the room that
	// the others, the shared entries, leave.
	personal bool
}

// entrySelector is the part of the cache that an Admin API call applies to.
type entrySelector struct {
	// Key is a cache key in hexadecimal; "" selects all.
	Key string `json:"key"`
	// Plugin limits the call to the store of one config; "" means all stores.
	Plugin string `json:"plugin,omitempty"`
	// Workspace is nil for all workspaces.
	Workspace *string `json:"workspace,omitempty"`
	purgeFilter

	key key
}

func (s *entrySelector) covers(a *cacheAddress) bool {
	if s.Key != "" && s.key != a.key {
		return false
	}
	return s.Workspace == nil || *s.Workspace == a.workspace
}
