package nginxdirectives

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// location is a location of a snippet. It has no backend without route_pass.
type location struct {
	modifier, path string
	regex          *schema.Regex
	block          *block
}

func (c *compiler) location(d directive) {
	l := location{path: strings.Join(d.Args, "")}
	for _, modifier := range []string{"=", "^~", "~*", "~"} {
		if path, ok := strings.CutPrefix(l.path, modifier); ok {
			l = location{modifier: modifier, path: path}
			break
		}
	}

	if strings.HasPrefix(l.modifier, "~") {
		l.regex = c.regex(l.path, l.modifier == "~*")
	} else if !strings.HasPrefix(l.path, "/") {
		c.failf("expected a path or a regular expression")
	}

	outer := c.block
	l.block = c.open(inLocation)
	if l.regex == nil {
		l.block.prefix = l.path
	}
	outer.locations = append(outer.locations, l)
}

// chooseLocation chooses between the route's own location and those of the snippets.
func (p *plugin) chooseLocation(r *request) *block {
	chosen := p.location
	if l := r.find(p.server.locations, p.PrefixLength); l != nil && (l.modifier == "=" || r.uri != p.ExactMatch) {
		chosen = l.block
	}
	for {
		nested := r.find(chosen.locations, new(0))
		if nested == nil {
			return chosen
		}
		chosen = nested.block
	}
}

// find returns an exact match, or else the longest prefix if it has "^~", the first regular expression, or
// the longest prefix. It returns nil if a location outside list wins. rival is the length of that location's
// prefix, or nil if it is a regular expression, which is tried after those in list.
func (r *request) find(list []location, rival *int) *location {
	var prefix *location
	longest := 0
	if rival != nil {
		longest = *rival
	}

	for i, l := range list {
		switch {
		case l.modifier == "=" && l.path == r.uri:
			return &list[i]
		case l.modifier == "=", l.regex != nil:
		case len(l.path) >= longest && strings.HasPrefix(r.uri, l.path):
			prefix = &list[i]
			longest = len(l.path)
		}
	}
	if prefix != nil && prefix.modifier == "^~" {
		return prefix
	}

	for i, l := range list {
		if l.regex == nil {
			continue
		}
		if matched := r.match(l.regex, r.uri); matched {
			return &list[i]
		}
	}

	if rival == nil {
		return nil
	}
	return prefix
}
