package router

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// Reach is one combination of host and path at which a route may match. The zero value covers everything.
type Reach struct {
	// Prefix starts every path that the reach covers.
	Prefix string

	hostKind hostKind
	host     string
	regex    *pathRegex
}

// Reaches returns reaches that together cover every request that a route matches.
func (t *Table) Reaches(id string) (list []Reach) {
	c, ok := t.routes.Get(id)
	if !ok {
		return nil
	}

	for _, e := range c.entries {
		r := Reach{Prefix: e.key, hostKind: e.hostKind, host: e.host}
		if e.matcher != nil {
			r.regex = e.matcher.regex
		}
		list = append(list, r)
	}
	return list
}

// OnlyHost returns the host of a reach that covers just one.
func (r Reach) OnlyHost() (host string, ok bool) { return r.host, r.hostKind == hostExact }

// CoversHost reports whether the reach covers a host, which is lowercase and has no port.
func (r Reach) CoversHost(host string) bool {
	switch r.hostKind {
	case hostExact:
		return host == r.host
	case hostSuffix:
		return strings.HasSuffix(host, r.host)
	case hostPrefix:
		return strings.HasPrefix(host, r.host)
	}
	return true
}

// CoversPath reports whether the reach covers a normalized path. It does if its regex reaches the step limit.
func (r Reach) CoversPath(path string) bool {
	if !strings.HasPrefix(path, r.Prefix) {
		return false
	}
	if r.regex == nil {
		return true
	}

	matched, err := r.regex.match(&Request{Request: expression.Request{Path: path}})
	return matched || err != nil
}
