package plan

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/base/cow"
)

const (
	// expiredKeysPerSet is the minimum number of expired keys that a node remembers.
	expiredKeysPerSet = 25_000
	// expirySkew is how far the control plane's clock may be ahead when it removes an expired key.
	expirySkew = 5 * time.Second
)

// expiredKeys holds the API keys that the control plane removed after their TTL, by workspace and hash. It
// only explains refusals. When recent is full, it replaces older.
type expiredKeys struct {
	recent, older cow.Map[struct{}]
}

func (e *expiredKeys) has(workspace, hash string) bool {
	name := workspace + hash
	_, isRecent := e.recent.Get(name)
	_, isOlder := e.older.Get(name)
	return isRecent || isOlder
}

func (e *expiredKeys) add(workspace, hash string) {
	if e.recent.Len() >= expiredKeysPerSet {
		*e = expiredKeys{older: e.recent}
	}
	edit := e.recent.Edit()
	edit.Set(workspace+hash, struct{}{})
	e.recent = edit.Done()
}

// KeyHasExpired implements pdk.ExpiredKeysView.
func (p *Plan) KeyHasExpired(hash string) bool { return p.expiredKeys.has("", hash) }

// KeyHasExpired implements pdk.ExpiredKeysView.
func (s *Workspace) KeyHasExpired(hash string) bool { return s.plan.expiredKeys.has(s.id, hash) }

// rememberExpiredKeys records the expired keys among those that the update replaces.
func (n *buildState) rememberExpiredKeys(p *Plan) {
	p.expiredKeys = n.old.expiredKeys
	for kind := range n.old.tables {
		if key := p.registry.bundled.DeclaredEntity(kind).Traits.APIKey; key != nil {
			n.rememberExpiredOf(p, kind, key.Expired)
		}
	}
}

func (n *buildState) rememberExpiredOf(p *Plan, kind string, expired func(credential any, now float64) (string, bool)) {
	old := n.old.tables[kind]
	if old == nil {
		return
	}

	now := float64(time.Now().Add(expirySkew).Unix())
	remember := func(id string, r any) bool {
		if hash, ok := expired(r, now); ok {
			workspace, _ := old.spaces.Get(id)
			p.expiredKeys.add(workspace, hash)
		}
		return true
	}

	if n.full {
		old.byID.All(remember)
		return
	}

	for _, c := range n.changes[kind] {
		if c.value == nil {
			r, _ := old.byID.Get(c.id)
			remember(c.id, r)
		}
	}
}
