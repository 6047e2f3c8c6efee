package balancer

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// cookieKey identifies a sticky-session cookie. A browser keeps one value for it on each site.
type cookieKey struct{ name, path string }

func stickyCookieOf(u *entity.Upstream) cookieKey {
	return cookieKey{u.StickySessionsCookie, cmp.Or(u.StickySessionsCookiePath, "/")}
}

// suffixedCookieName returns a name that only this upstream uses, such as route-1f3a9c2e.
func suffixedCookieName(u *entity.Upstream) string {
	sum := sha256.Sum256([]byte(u.ID))
	return fmt.Sprintf("%s-%x", u.StickySessionsCookie, sum[:4])
}

// cookieUsers knows which upstreams have the same cookie. It is safe for concurrent use.
type cookieUsers struct {
	mu sync.RWMutex
	// views counts each cookie's views by upstream id. An upstream has several while it changes.
	views map[cookieKey]map[string]int
}

// add changes the number of an upstream's views by n.
func (c *cookieUsers) add(u *entity.Upstream, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	key := stickyCookieOf(u)
	if c.views[key] == nil {
		c.views[key] = map[string]int{}
	}
	views := c.views[key]
	views[u.ID] += n

	if views[u.ID] <= 0 {
		delete(views, u.ID)
	}
	if len(views) == 0 {
		delete(c.views, key)
	}
}

// isShared reports whether another upstream has the cookie of u.
func (c *cookieUsers) isShared(u *entity.Upstream) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.views[stickyCookieOf(u)]) > 1
}
