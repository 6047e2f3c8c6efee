package router

import "strings"

// CachedMatch is a match that can be reused without a search; see Table.CacheMatch.
type CachedMatch struct {
	node *tree
	slot uint32
	size uint32 // length of the matched path prefix
}

// CacheMatch returns a cacheable copy of m, which is valid for all requests that have q's host and the
// same SignificantPrefix. It returns false if such requests could match another route, because a route
// along the path has a regex or conditions such as methods or headers.
func (t *Table) CacheMatch(q *Request, m *Match) (CachedMatch, bool) {
	if m.hit.plain == nil {
		return CachedMatch{}, false
	}
	plain := true
	t.eachTree(q, func(tr *tree) {
		tr.walk(q.Path, func(node *tree, _ string) { plain = plain && node.storage <= storagePlain })
	})
	if !plain {
		return CachedMatch{}, false
	}
	return CachedMatch{m.hit.plain, m.Slot, uint32(m.hit.size)}, true
}

// LoadCached fills m from a cached match, for a path with the same SignificantPrefix.
func (m *Match) LoadCached(k *CachedMatch, path string) {
	m.Reset()
	m.Prefix = path[:k.size]
	m.hit = bestMatch{plain: k.node, size: int(k.size)}
	m.Slot = k.slot
}

// SignificantPrefix returns the part of path that can affect a match. Segments deeper than the deepest
// route path cannot distinguish routes and are cut off.
func (t *Table) SignificantPrefix(path string) string {
	if t.depth == len(t.slashes)-1 {
		return path // a route may be deeper than the histogram can record
	}
	at := 0
	for range t.depth + 1 {
		i := strings.IndexByte(path[at:], '/')
		if i < 0 {
			return path
		}
		at += i + 1
	}
	return path[:at-1]
}

// HasHosts reports whether a match can depend on the host.
func (t *Table) HasHosts() bool { return t.exact.Len()+t.suffixes.Len()+t.prefixes.Len() > 0 }
