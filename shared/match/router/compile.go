package router

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/ipset"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// compiler compiles one route for matching.
type compiler struct {
	flavor entity.Flavor
	route  *entity.Route
	out    *compiledRoute
	err    *Error
}

func compileRoute(flavor entity.Flavor, r *entity.Route) (*compiledRoute, *Error) {
	c := &compiler{flavor: flavor, route: r, out: &compiledRoute{entity: r}}
	conditions := c.compileConditions()
	if r.Expression == "" {
		c.compileClassic()
	} else {
		c.compileExpression()
	}

	if c.err != nil {
		return nil, c.err
	}

	for _, e := range c.out.entries {
		if e.port != 0 {
			conditions.any = true
		}
	}

	if conditions.any {
		c.out.conditions = new(conditions.conditions)
	}

	for _, e := range c.out.entries {
		e.route = c.out
		e.entity = r
		e.tieText = r.TieBreak
		hasMatcher := e.matcher != nil && (e.matcher.regex != nil || e.matcher.program != nil)
		e.hasChecks = conditions.any || hasMatcher
	}
	return c.out, nil
}

// Compiles reports whether a table of that flavor can have a route.
func Compiles(flavor entity.Flavor, r *entity.Route) bool {
	_, err := compileRoute(flavor, r)
	return err == nil
}

func (c *compiler) recordError(field, message string) {
	if c.err == nil {
		c.err = &Error{RouteID: c.route.ID, Name: c.route.Name, Field: field, Message: message}
	}
}

func indexedField(field string, i int) string { return field + "." + strconv.Itoa(i+1) }

// routeConditions holds a route's conditions while it is compiled. The field any is true if at least
// one condition is set.
type routeConditions struct {
	conditions
	any bool
}

func (c *compiler) compileConditions() (f routeConditions) {
	r := c.route
	f.traditional = c.flavor == entity.Traditional
	f.methods = r.Methods
	f.headers = c.compileHeaders()

	for _, s := range r.SNIs {
		s = strings.ToLower(trimTrailingDot(s))
		if s == "" {
			c.recordError("snis", "invalid server name")
			continue
		}
		f.snis = append(f.snis, s)
	}

	if len(f.snis) > 0 {
		f.sniFilter = new(literal.NewFilter(f.snis, literal.RequiredByHost))
	}

	f.sources = c.compileEndpoints("sources", r.Sources)
	f.destinations = c.compileEndpoints("destinations", r.Destinations)
	if c.flavor == entity.Expressions || r.Expression != "" || c.isStream() {
		f.protocols = matchedProtocols(r.Protocols)
	}
	f.any = len(f.methods)+len(f.headers)+len(f.snis)+len(f.sources)+len(f.destinations) > 0 || f.protocols != 0
	return f
}

// isStream reports whether the route is for TCP, TLS or UDP streams.
func (c *compiler) isStream() bool { return expression.SetOf(c.route.Protocols) == expression.Stream }

// matchedProtocols returns the set of protocols that a route matches, or 0 for any. An https-only route
// also matches http so that it can redirect, and a TLS stream route also matches on listeners that do
// not detect TLS.
func matchedProtocols(list []string) (set protocolSet) {
	if len(list) == 1 && (list[0] == "https" || list[0] == "wss") {
		return 0
	}

	for _, p := range list {
		switch p {
		case "http", "grpc", "ws":
			set |= overHTTP
		case "https", "grpcs", "wss":
			set |= overHTTPS
		case "tcp":
			set |= overTCP
		case "tls", "tls_passthrough":
			set |= overTLS | overTCP
		case "udp":
			set |= overUDP
		}
	}

	if set == overHTTP|overHTTPS {
		return 0
	}
	return set
}

func (c *compiler) compileHeaders() []headerCondition {
	var out []headerCondition
	for rawName, values := range c.route.Headers {
		name := strings.ToLower(rawName)
		if c.flavor != entity.Traditional {
			name = strings.ReplaceAll(name, "-", "_") // the spelling used in expressions
		}
		h := headerCondition{name: expression.NewHeaderName(name)}

		for _, v := range values {
			pattern, isRegex := strings.CutPrefix(v, "~*")
			if c.flavor == entity.Traditional {
				h.values = append(h.values, strings.ToLower(v)) // a regex also matches as literal text
				isRegex = isRegex && len(values) == 1
			} else {
				pattern = strings.ToLower(pattern)
				if !isRegex {
					h.values = append(h.values, pattern)
				}
			}
			if !isRegex {
				continue
			}

			regex, err := schema.CompileRegex(pattern)
			if err != nil {
				c.recordError("headers."+rawName, "invalid regex: "+err.Error())
				continue
			}
			h.regexes = append(h.regexes, regex)
		}

		slices.Sort(h.values)
		out = append(out, h)
	}

	slices.SortFunc(out, func(a, b headerCondition) int { return strings.Compare(a.name.String(), b.name.String()) })
	return out
}

func (c *compiler) compileEndpoints(field string, in []entity.Endpoint) endpoints {
	if len(in) == 0 {
		return nil
	}

	byPort := map[int][]netip.Prefix{}
	for i, e := range in {
		var network netip.Prefix // zero for any address
		if e.IP != "" {
			prefix, err := netip.ParsePrefix(e.IP)
			if err != nil {
				addr, err := netip.ParseAddr(e.IP)
				if err != nil {
					c.recordError(indexedField(field, i)+".ip", "invalid ip or cidr range: "+e.IP)
					continue
				}
				prefix = netip.PrefixFrom(addr, addr.BitLen())
			}
			network = prefix.Masked()
		}
		byPort[e.Port] = append(byPort[e.Port], network)
	}

	out := endpoints{}
	for port, networks := range byPort {
		out[port] = &endpointRanges{set: ipset.New(networks), anyAddress: slices.Contains(networks, netip.Prefix{})}
	}
	return out
}

// compileExpression creates one entry for each anchor (host and path prefix) of the route's expression.
func (c *compiler) compileExpression() {
	program, err := expression.Compile(c.route.Expression, expression.SetOf(c.route.Protocols))
	if err != nil {
		c.recordError("expression", err.Error())
		return
	}

	s := &entryMatcher{program: program, passes: simplePasses}
	if strings.Contains(c.route.Expression, "~") {
		s.passes = enginePasses
	}
	for _, a := range program.Anchors() {
		e := &entry{priority: expressionPriority(c.route), tieBreak: sortKeyOf(c.route.ID), key: a.Path, host: a.Host, matcher: s}
		switch a.Kind {
		case expression.ExactHost:
			e.hostKind = hostExact
		case expression.HostSuffix:
			e.hostKind = hostSuffix
		case expression.HostPrefix:
			e.hostKind = hostPrefix
		}
		c.out.entries = append(c.out.entries, e)
	}
}

// compileClassic compiles a route that has no expression. It creates one entry for each combination of
// host and path.
func (c *compiler) compileClassic() {
	r := c.route
	rank := rankOf(r)
	sortKeys := c.pathSortKeys()

	var paths []*entry
	for i, p := range r.Paths {
		e := &entry{index: uint16(min(i, 1<<16-1))}
		path := urlpath.ParseRoutePath(p)
		if path.Regex {
			c.compileRegex(e, i, path.Text)
		} else {
			e.key = path.Text
			e.wholeSegments = path.WholeSegments
		}
		e.priority = rank.priority(c.flavor, path.Regex, r.RegexPriority, len(path.Text))
		e.tieBreak = sortKeys[i]
		paths = append(paths, e)
	}
	if len(paths) == 0 {
		paths = []*entry{{priority: rank.priority(c.flavor, false, 0, 0), tieBreak: sortKeys[0]}}
	}

	switch {
	case c.isStream():
		paths[0].priority = rank.streamPriority(c.flavor, r)
	case c.flavor == entity.Traditional && len(r.SNIs) > 0:
		for _, p := range paths {
			e := *p
			e.ignoresSNI = true
			e.priority = rank.priorityWithoutSNI(p.priority)
			paths = append(paths, &e)
		}
	}

	if len(r.Hosts) == 0 {
		c.out.entries = paths
		return
	}

	for i, h := range r.Hosts {
		kind, name, port, ok := parseHost(h)
		if !ok {
			c.recordError(indexedField("hosts", i), "invalid host: "+h)
			continue
		}
		for _, p := range paths {
			e := *p
			e.hostKind = kind
			e.host = name
			e.port = port
			if c.flavor == entity.Traditional && kind == hostExact && port != 0 {
				e.tieBreak.high |= explicitPortBit
			}
			c.out.entries = append(c.out.entries, &e)
		}
	}
}

func (c *compiler) compileRegex(e *entry, i int, pattern string) {
	anchored := anchor(c.flavor, pattern)
	p, err := newPathRegex(anchored)
	if err != nil {
		c.recordError(indexedField("paths", i), "invalid regex: "+err.Error())
		return
	}
	e.key = schema.LiteralPrefix(anchored)
	e.matcher = &entryMatcher{regex: p}
	if !p.backtracks {
		e.matcher.passes = simplePasses
	}
}

// anchor returns the pattern that the regex of a route's path stands for.
func anchor(flavor entity.Flavor, pattern string) string {
	if flavor == entity.Traditional {
		return "^(?:" + pattern + ")"
	}
	return "^" + pattern
}

// pathGroupNamespace is the UUID namespace from which Kong derives the IDs of a route's path groups. A
// route has one group for all its regex paths, and one for the plain paths of each length. These IDs
// break ties between routes.
var pathGroupNamespace = uuid.MustParse("7f145bf9-0dce-4f91-98eb-debbce4b9f6b")

// explicitPortBit is set in the sort key of a host with an explicit port, so that it precedes the same host
// without one (traditional flavor).
const explicitPortBit = 1 << 63

// pathSortKeys returns the tie-breaking key for each path of the route, or one key if it has no paths.
func (c *compiler) pathSortKeys() []sortKey {
	r := c.route
	count := max(1, len(r.Paths))
	if c.flavor == entity.Traditional {
		return slices.Repeat([]sortKey{{high: ^uint64(r.CreatedAt) &^ explicitPortBit, low: sortKeyOf(r.ID).high}}, count)
	}

	keys := slices.Repeat([]sortKey{sortKeyOf(r.ID)}, count)
	if count == 1 {
		return keys
	}

	groups := map[int]int{} // numbered from 1, by pathGroup
	for _, p := range r.Paths {
		group := pathGroup(p)
		next := len(groups) + 1
		if groups[group] == 0 {
			groups[group] = next
		}
	}

	if len(groups) == 1 {
		return keys
	}

	for i, p := range r.Paths {
		groupName := r.ID + "#" + strconv.Itoa(groups[pathGroup(p)])
		keys[i] = sortKeyOf(uuids.V5(pathGroupNamespace, []byte(groupName)).String())
	}
	return keys
}

// pathGroup returns the length of a plain path, or -1 for a regex.
func pathGroup(routePath string) int {
	path := urlpath.ParseRoutePath(routePath)
	if path.Regex {
		return -1
	}
	return len(path.Text)
}

func parseHost(s string) (kind hostKind, name string, port uint16, ok bool) {
	kind = hostExact
	name = strings.ToLower(s)
	if a, err := netip.ParseAddr(name); err == nil && a.Is6() {
		return kind, "[" + name + "]", 0, true // as it appears in the Host header
	}

	if i := strings.LastIndexByte(name, ':'); i >= 0 && !strings.HasSuffix(name, "]") {
		n, err := strconv.ParseUint(name[i+1:], 10, 16)
		if err != nil || n == 0 {
			return kind, name, 0, false
		}
		name = name[:i]
		port = uint16(n)
	}

	name = trimTrailingDot(name) // as in expression.NormalizeHost
	switch {
	case strings.HasPrefix(name, "*."):
		kind = hostSuffix
		name = name[1:]
	case strings.HasSuffix(name, ".*"):
		kind = hostPrefix
		name = name[:len(name)-1]
	}
	return kind, name, port, name != "" && !strings.Contains(name, "*")
}
