package router

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// Values of Mismatch.Condition that the router reports.
const (
	conditionMethod      = "method"
	conditionHost        = "host"
	conditionHeader      = "header"
	conditionSNI         = "sni"
	conditionProtocol    = "protocol"
	conditionPath        = "path"
	conditionSource      = "source"
	conditionDestination = "destination"
	conditionExpression  = "expression"
)

// Mismatch is a condition of a route that a request does not meet.
type Mismatch struct {
	Condition string `json:"condition"`
	Message   string `json:"message"`
}

// failedCheck is a Mismatch without its message, because formatting a message for every route would be too slow.
type failedCheck struct {
	condition string
	// header is set for a header of a classic route, and operand for a part of an expression.
	header  *headerCondition
	operand expression.Mismatch
	// unmarkedRegex is a plain path that would match as a regular expression.
	unmarkedRegex string
}

// checker compares one request with routes. It reuses its slices.
type checker struct {
	q        *Request
	failed   []failedCheck
	operands []expression.Mismatch
}

// check sets c.failed to the conditions of a route that the request does not meet.
func (c *checker) check(r *compiledRoute) {
	c.failed = c.failed[:0]
	q := c.q
	require := func(condition string, met bool) {
		if !met {
			c.failed = append(c.failed, failedCheck{condition: condition})
		}
	}

	switch {
	case r.entity.Expression == "":
		require(conditionHost, slices.ContainsFunc(r.entries, c.hostMatches))
		if !slices.ContainsFunc(r.entries, c.pathMatches) {
			c.failed = append(c.failed, failedCheck{condition: conditionPath, unmarkedRegex: c.findUnmarkedRegex(r.entity.Paths)})
		}
	case len(r.entries) == 0: // the expression contradicts itself
		require(conditionExpression, false)
	default:
		c.operands = r.entries[0].matcher.program.AppendMismatches(c.operands[:0], &q.Request, &q.budget)
		for _, m := range c.operands {
			c.failed = append(c.failed, failedCheck{condition: conditionOfField(m.Field()), operand: m})
		}
	}

	other := r.conditions
	if other == nil {
		return
	}
	require(conditionProtocol, other.protocolMatches(q))
	require(conditionMethod, other.methodMatches(q))
	require(conditionSNI, other.sniMatches(q))
	require(conditionSource, other.sourceMatches(q))
	require(conditionDestination, other.destinationMatches(q))
	for i := range other.headers {
		if ok, _ := other.headers[i].matches(q); !ok { // an undecided regex is not a match
			c.failed = append(c.failed, failedCheck{condition: conditionHeader, header: &other.headers[i]})
		}
	}
}

func (c *checker) hasFailed(condition string) bool {
	return slices.ContainsFunc(c.failed, func(f failedCheck) bool { return f.condition == condition })
}

func (c *checker) hostMatches(e *entry) bool {
	if e.port != 0 && !e.route.conditions.portMatches(c.q, e, c.q.Protocol == "https") {
		return false
	}
	switch e.hostKind {
	case hostExact:
		return c.q.Host == e.host
	case hostSuffix:
		return strings.HasSuffix(c.q.Host, e.host)
	case hostPrefix:
		return strings.HasPrefix(c.q.Host, e.host)
	}
	return true
}

func (c *checker) pathMatches(e *entry) bool {
	rest, ok := strings.CutPrefix(c.q.Path, e.key)
	ok = ok && e.endsAtSegment(rest)
	if ok && e.matcher != nil {
		ok, _ = e.matcher.match(c.q) // an undecided regex is not a match
	}
	return ok
}

// findUnmarkedRegex returns a plain path that would match the request if it began with ~, or "". Kong 2
// took any path with special characters for a regular expression.
func (c *checker) findUnmarkedRegex(paths []string) string {
	for _, path := range paths {
		special := strings.IndexAny(path, `\.+*?()|[{^$`)
		// Compile only if the text before that character matches, except for a byte that it may make optional.
		if special < 1 || path[0] != '/' || !strings.HasPrefix(c.q.Path, path[:special-1]) {
			continue
		}
		if regex, err := newPathRegex("^" + path); err == nil {
			if ok, _ := regex.match(c.q); ok { // an undecided regex is not a match
				return path
			}
		}
	}
	return ""
}

// conditionOfField returns the condition that a field of an expression belongs to.
func conditionOfField(field string) string {
	for _, c := range [...][2]string{
		{"http.path", conditionPath},
		{"http.host", conditionHost},
		{"http.method", conditionMethod},
		{"http.headers.", conditionHeader},
		{"tls.sni", conditionSNI},
		{"net.protocol", conditionProtocol},
		{"net.src.", conditionSource},
		{"net.dst.", conditionDestination},
	} {
		if strings.HasPrefix(field, c[0]) {
			return c[1]
		}
	}
	return conditionExpression
}

// maxMessage is the length in bytes at which a message is cut. A route can have thousands of hosts.
const maxMessage = 300

func (f *failedCheck) describe(r *entity.Route, q *Request) Mismatch {
	text := f.message(r, q)
	if len(text) > maxMessage {
		text = strings.ToValidUTF8(text[:maxMessage], "") + "..."
	}
	return Mismatch{f.condition, text}
}

func (f *failedCheck) message(r *entity.Route, q *Request) string {
	notOneOf := func(subject, value string, allowed []string) string {
		return fmt.Sprintf("%s %.100s is not one of %s", subject, cmp.Or(value, "(none)"), strings.Join(allowed, ", "))
	}

	if f.operand != (expression.Mismatch{}) {
		return f.operand.String() + " is false"
	}

	switch f.condition {
	case conditionMethod:
		return notOneOf("method", q.Method, r.Methods)
	case conditionHost:
		return notOneOf("host", q.HostHeader, r.Hosts)
	case conditionSNI:
		return notOneOf("SNI", q.SNI, r.SNIs)
	case conditionProtocol:
		return notOneOf("protocol", q.Protocol, r.Protocols)
	case conditionSource:
		return notOneOf("source", q.Source.String(), endpointTexts(r.Sources))
	case conditionDestination:
		return notOneOf("destination", netip.AddrPortFrom(q.Destination.Addr(), uint16(q.Port)).String(), endpointTexts(r.Destinations))
	case conditionPath:
		if f.unmarkedRegex != "" {
			return fmt.Sprintf("path %.100s is matched literally; write ~%.100[1]s to make it a regular expression", f.unmarkedRegex)
		}
		return fmt.Sprintf("path %.100s does not match %s", q.Path, strings.Join(r.Paths, ", "))
	case conditionHeader:
		return f.headerMessage(r, q)
	}
	return "the expression is never true"
}

func (f *failedCheck) headerMessage(r *entity.Route, q *Request) string {
	problem := "is missing; expected"
	if q.Header != nil && q.Header.Has(f.header.name.In(q.Header)) {
		problem = "is not"
	}
	normalize := func(name string) string { return strings.ReplaceAll(strings.ToLower(name), "-", "_") }
	for name, values := range r.Headers {
		if normalize(name) == normalize(f.header.name.String()) {
			return fmt.Sprintf("header %s %s one of %s", name, problem, strings.Join(values, ", "))
		}
	}
	return "header " + f.header.name.String() + " does not match"
}

func endpointTexts(list []entity.Endpoint) []string {
	out := make([]string, len(list))
	for i, e := range list {
		out[i] = cmp.Or(e.IP, "any address")
		if e.Port != 0 {
			out[i] += fmt.Sprintf(" port %d", e.Port)
		}
	}
	return out
}
