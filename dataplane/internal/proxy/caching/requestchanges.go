package caching

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"unsafe"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// requestChanges records what plugins change in a request, so that caches keep apart the requests that the
// gateway sends differently. It compares the request before and after each phase, so plugins report nothing.
type requestChanges struct {
	// headers are the lowercase names of the headers that plugins have set or removed.
	headers []string
	// conditional holds the IDs of the cache-neutral configs that changed the request under a condition.
	conditional []string
	// body is set if a plugin has replaced the body.
	body bool
	// signed is set if a plugin has signed the request for AWS. A client's signature is a credential instead.
	signed bool
	// readdressed is set if the destination, method or query has changed since the last lookup. Caches read
	// those themselves.
	readdressed bool
	// ignoredMethod and ignoredQuery are changes by plugins that dynamic ordering puts after the cache.
	ignoredMethod, ignoredQuery ignoredChange

	// The other fields hold the request from before the running phase.
	oldHeader           pdk.Header
	oldBody             []byte
	oldDestination      destination
	oldMethod, oldQuery string
}

// ignoredChange is a change of a value that caches do not see.
type ignoredChange struct{ from, to string }

// add extends the change, or begins another if a plugin that caches do see has changed the value since.
func (c *ignoredChange) add(from, to string) {
	c.from = c.undo(from)
	c.to = to
}

// undo returns the value before the change, unless it has changed again.
func (c *ignoredChange) undo(value string) string {
	if value == c.to {
		return c.from
	}
	return value
}

type destination struct {
	host, hostHeader, path string
	port                   int
}

func destinationOf(up *pdk.Upstream) destination {
	return destination{host: up.Host, hostHeader: up.HostHeader, path: up.Path, port: up.Port}
}

func (c *requestChanges) reset() {
	clear(c.headers)
	c.oldHeader.Reset()
	*c = requestChanges{headers: c.headers[:0], conditional: c.conditional[:0], oldHeader: c.oldHeader}
}

// Snapshot notes the request as it is before a plugin's phase.
func (l *Lookup) Snapshot(x *pdk.Exchange) {
	l.used = true
	c := &l.changes
	c.oldHeader.CopyFrom(&x.Request.Header)
	c.oldBody = x.Request.Buffered
	c.oldDestination = destinationOf(&x.Upstream)
	c.oldMethod = x.Upstream.Method
	c.oldQuery = x.Upstream.RawQuery
}

// RecordChanges records what a plugin has changed since the snapshot.
func (l *Lookup) RecordChanges(x *pdk.Exchange, i *plan.Instance) {
	c := &l.changes
	if destinationOf(&x.Upstream) != c.oldDestination {
		c.readdressed = true
	}

	switch {
	case i.Plugin.Role == pdk.RoleAuthentication: // its changes follow from the caller, whose token may be renewed
	case l.precedes(i): // the operator has asked for the request as it was before this plugin
		c.ignoredMethod.add(c.oldMethod, x.Upstream.Method)
		c.ignoredQuery.add(c.oldQuery, x.Upstream.RawQuery)
	case i.Plugin.CacheNeutral:
		if i.Condition != nil && !slices.Equal(c.oldHeader.Fields(), x.Request.Header.Fields()) {
			c.conditional = append(c.conditional, i.Entity.ID)
		}
	default:
		c.recordHeaders(x)
		if isSignedForAWS(&x.Request.Header) && !isSignedForAWS(&c.oldHeader) {
			c.signed = true
		}
		if x.Request.Replaced && !bytes.Equal(c.oldBody, x.Request.Buffered) {
			c.body = true
		}
		if x.Upstream.Method != c.oldMethod || x.Upstream.RawQuery != c.oldQuery {
			c.readdressed = true
		}
	}

	c.markOwnCredentials(x)
	c.oldBody = nil
}

// markOwnCredentials keeps caches from taking a credential that a plugin has set, such as a token or signature for the
// upstream, for the client's. RecordChanges has decided whether it separates entries. A Cookie header that a plugin has
// set may still hold the client's cookies.
func (c *requestChanges) markOwnCredentials(x *pdk.Exchange) {
	for _, f := range x.Request.Header.Fields() {
		if !pdk.IsCredentialHeader(f.Name) || pdk.EqualFold(f.Name, "Cookie") {
			continue
		}
		copied := slices.ContainsFunc(c.oldHeader.Fields(), func(old pdk.Field) bool { return strings.Contains(old.Value, f.Value) })
		if !copied {
			x.MarkVerified(f.Value)
		}
	}
}

// Inherit records the parts of x, a subrequest, that the gateway has made rather than the client. from is the
// Lookup of its parent.
func (l *Lookup) Inherit(x *pdk.Exchange, from *Lookup, parent *pdk.Request, tool relay.Tool) {
	l.used = true
	c := &l.changes
	for _, name := range from.changes.headers {
		c.headers = append(c.headers, strings.Clone(name))
	}

	for _, f := range x.Request.Header.Fields() {
		if !headers.Contains(parent.Header.Fields(), f) {
			c.addHeaders(x, f)
		}
	}

	for _, name := range tool.Headers {
		c.addHeaders(x, pdk.Field{Name: name})
	}

	made := x.Request.RawQuery
	if tool.Route == nil {
		made = strings.TrimSuffix(made, parent.RawQuery) // a rewrite appends the client's query
	}
	if made != "" {
		x.DistinguishCaller("query", made)
	}
}

const awsScheme = "AWS4-HMAC-SHA256 "

func isSignedForAWS(h *pdk.Header) bool {
	return slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return strings.HasPrefix(f.Value, awsScheme) })
}

// recordHeaders adds the headers that were set or removed since the snapshot. The others keep their order.
func (c *requestChanges) recordHeaders(x *pdk.Exchange) {
	rest := c.oldHeader.Fields()
	for _, f := range x.Request.Header.Fields() {
		at := slices.IndexFunc(rest, func(old pdk.Field) bool { return sameString(old.Name, f.Name) && old.Value == f.Value })
		if at < 0 {
			c.addHeaders(x, f)
			continue
		}
		c.addHeaders(x, rest[:at]...)
		rest = rest[at+1:]
	}
	c.addHeaders(x, rest...)
}

// sameString compares addresses, which shows that a plugin has set a header even to the value that the
// client sent.
func sameString(a, b string) bool {
	return len(a) == len(b) && unsafe.StringData(a) == unsafe.StringData(b)
}

func (c *requestChanges) addHeaders(x *pdk.Exchange, fields ...pdk.Field) {
	for _, f := range fields {
		b := append(x.Text.Reserve(len(f.Name)), f.Name...)
		for n, letter := range b {
			if 'A' <= letter && letter <= 'Z' {
				b[n] += 'a' - 'A'
			}
		}
		if name := x.Text.Commit(b); !isIncidentalHeader(name) {
			c.headers = append(c.headers, name)
		}
	}
}

// Incidental headers do not separate cache entries. They identify, trace or date a request, or carry its
// remaining quota, or the client's address, which the gateway always sends.
var (
	incidentalNames = []string{
		"traceparent", "tracestate", "b3", "sentry-trace", "x-cloud-trace-context",
		"date", "x-amz-date", "x-request-start", "x-queue-start", "x-forwarded-for", "x-real-ip",
	}
	incidentalPrefixes = []string{"x-b3-", "x-datadog-", "x-instana-", "ot-tracer-", "x-ratelimit-remaining-"}
	incidentalSuffixes = []string{"request-id", "requestid", "correlation-id", "correlationid", "trace-id", "traceid", "span-id"}
)

func isIncidentalHeader(name string) bool {
	return slices.Contains(incidentalNames, name) ||
		slices.ContainsFunc(incidentalPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) ||
		slices.ContainsFunc(incidentalSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// digest returns a hash of the request's changes, or zero if there are none. It includes those that
// AfterAccess has postponed, by making and undoing them.
func (c *requestChanges) digest(x *pdk.Exchange, pending Pending) (digest [sha256.Size]byte) {
	host := x.Upstream.HostHeader
	if pending.AfterAccess != nil {
		c.oldHeader.CopyFrom(&x.Request.Header)
		defer x.Request.Header.CopyFrom(&c.oldHeader)
		apply := pending.AfterAccess()
		apply()
		c.recordHeaders(x)
	}

	forwarded := x.ChangedForwarded() // before Reserve, because it uses the arena
	b := c.appendMessage(x.Text.Reserve(512), x)
	b = appendConnection(b, x, pending.Proxies)
	b = appendStoredFilters(b, pending.Plugins)
	if forwarded != nil {
		b = appendTexts(b, "forwarded", forwarded.Proto, forwarded.Host, forwarded.Port, forwarded.Path, forwarded.Prefix)
	}
	if x.Upstream.HostHeader != host {
		b = appendTexts(b, "host", x.Upstream.HostHeader)
		x.Upstream.HostHeader = host
	}
	if len(b) == 0 {
		return digest
	}
	return sha256.Sum256(b)
}

// appendStoredFilters appends the configs that have met their condition, and whose changes to the response a cache stores.
func appendStoredFilters(b []byte, plugins []*plan.Instance) []byte {
	for _, i := range plugins {
		if i.Condition != nil && (i.Phases.SkipsCacheHits || i.Phases.Response != nil) {
			b = appendTexts(b, "filter", i.Entity.ID)
		}
	}
	return b
}

// appendMessage appends the current values of the changed headers and body.
func (c *requestChanges) appendMessage(b []byte, x *pdk.Exchange) []byte {
	slices.Sort(c.headers)
	c.headers = slices.Compact(c.headers)
	for _, name := range c.headers {
		b = appendTexts(b, "header", name)
		for _, f := range x.Request.Header.Fields() {
			if pdk.EqualFold(f.Name, name) {
				b = c.appendStableValue(b, x, f.Value)
			}
		}
	}

	for _, id := range c.conditional {
		b = appendTexts(b, "config", id)
	}

	if c.body {
		sum := sha256.Sum256(x.Request.Buffered)
		b = append(appendTexts(b, "body"), sum[:]...)
	}
	return b
}

// appendStableValue appends a header's value without the parts that never repeat: the request ID, and an
// AWS signature that a plugin made.
func (c *requestChanges) appendStableValue(b []byte, x *pdk.Exchange, value string) []byte {
	if c.signed && strings.HasPrefix(value, awsScheme) {
		value, _, _ = strings.Cut(value, "Signature=")
	}
	before, after, _ := strings.Cut(value, x.ID)
	return appendTexts(b, "value", before, after)
}

// appendConnection appends the ways in which the upstream connection differs from the service's.
func appendConnection(b []byte, x *pdk.Exchange, f *forward.Proxies) []byte {
	if x.Service != nil && x.Upstream.Scheme != x.Service.Scheme() {
		b = appendTexts(b, "scheme", x.Upstream.Scheme)
	}
	if c := x.Upstream.TLSCertificate; c != nil && len(c.Certificate) > 0 {
		sum := sha256.Sum256(c.Certificate[0])
		b = append(appendTexts(b, "certificate"), sum[:]...)
	}
	if f != nil {
		b = appendTexts(b, "proxy", f.Plain, f.Secure, f.Authorization)
	}
	return b
}

// appendTexts appends each text after its length.
func appendTexts(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	return b
}
