package redact

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	redacted = "REDACTED"
	// minEmbeddedSecret is the length, in bytes, from which a secret is also replaced inside a longer value.
	minEmbeddedSecret = 8
)

// neverSecret are the headers that plugins set to describe the body or the caller.
var neverSecret = []string{
	"Accept", "Accept-Encoding", "Content-Length", "Content-Type",
	"X-Consumer-ID", "X-Consumer-Custom-ID", "X-Consumer-Username", "X-Credential-Identifier", "X-Anonymous-Consumer",
}

// SentSecrets holds the values that plugins with a secret have put on a request.
type SentSecrets struct {
	values []string
	// provider is set if mirrors must not get them.
	provider *plan.SentSecrets
}

// Before is the upstream request as it was before a phase.
type Before struct {
	Headers     []pdk.Field
	Path, Query string
}

// Collect treats each header, query value and path segment that a phase of i has added as a secret, unless the
// request or the config already showed it. This also finds derived secrets, such as tokens.
func (s *SentSecrets) Collect(x *pdk.Exchange, i *plan.Instance, before Before) {
	q := &x.Request
	up := &x.Upstream
	for _, f := range q.Header.Fields() {
		known := slices.ContainsFunc(before.Headers, func(old pdk.Field) bool { return old.Value == f.Value })
		public := f.Value == "" || slices.ContainsFunc(neverSecret, func(name string) bool { return pdk.EqualFold(name, f.Name) })
		if !known && !public && i.Secrets.MayInclude(f.Value) {
			s.values = append(s.values, f.Value)
		}
	}

	for arg, rest, more := pdk.NextArg(up.RawQuery); more && up.RawQuery != before.Query; arg, rest, more = pdk.NextArg(rest) {
		isProviderOption := i.Secrets.ToProvider && !slices.Contains(i.Secrets.Values, pdk.Unescape(&x.Text, arg.Value))
		if !isProviderOption {
			s.collectEscaped(x, i, arg.Value, before.Query)
		}
	}

	if !i.Secrets.ToProvider && up.Path != before.Path {
		for segment := range strings.SplitSeq(up.Path, "/") {
			s.collectEscaped(x, i, segment, before.Path)
		}
	}
	if i.Secrets.HiddenFromMirrors {
		s.provider = i.Secrets
	}
}

// collectEscaped adds a part of the URL, unless the URL had it before.
func (s *SentSecrets) collectEscaped(x *pdk.Exchange, i *plan.Instance, value, before string) {
	if strings.Contains(before, value) {
		return
	}
	if i.Secrets.MayInclude(value) || i.Secrets.MayInclude(pdk.Unescape(&x.Text, value)) {
		s.values = append(s.values, value)
	}
}

// ForSubrequest returns the secrets that a subrequest may start with, or nil. s may be nil.
func (s *SentSecrets) ForSubrequest(toolSecrets []string) *SentSecrets {
	var values []string
	for _, secret := range toolSecrets {
		values = append(values, secret, url.QueryEscape(secret))
	}
	if s != nil {
		for _, secret := range s.values {
			values = append(values, strings.Clone(secret))
		}
	}
	if values == nil {
		return nil
	}
	return &SentSecrets{values: values}
}

// RedactForLogs removes the secrets from a request that has ended.
func (s *SentSecrets) RedactForLogs(x *pdk.Exchange, subrequest bool) {
	s.RedactRequest(x.Request.LogHeader(), &x.Upstream.Path, &x.Upstream.RawQuery)
	s.redactHeader(&x.Response.Header) // a redirect or a link may repeat the query
	if subrequest {
		x.Request.RawQuery = s.redactQuery(x.Request.RawQuery)
		x.Request.ReceivedURI = s.redactQuery(x.Request.ReceivedURI)
	}
}

func (s *SentSecrets) redact(value string) string {
	if slices.Contains(s.values, value) {
		return redacted
	}
	for _, secret := range s.values {
		if len(secret) >= minEmbeddedSecret {
			value = strings.ReplaceAll(value, secret, redacted)
		}
	}
	return value
}

func (s *SentSecrets) redactHeader(h *pdk.Header) {
	if !slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return s.redact(f.Value) != f.Value }) {
		return
	}
	fields := slices.Clone(h.Fields())
	h.Reset()
	for _, f := range fields {
		h.Add(f.Name, s.redact(f.Value))
	}
}

// HiddenFromMirrors reports whether a copy for a mirror must be redacted. s may be nil.
func (s *SentSecrets) HiddenFromMirrors() bool { return s != nil && s.provider != nil }

// RedactRequest replaces the secrets in the parts of a request.
func (s *SentSecrets) RedactRequest(h *pdk.Header, path, query *string) {
	s.redactHeader(h)
	segments := strings.Split(*path, "/")
	for i := range segments {
		segments[i] = s.redact(segments[i])
	}
	*path = strings.Join(segments, "/")
	*query = s.redactQuery(*query)
}

func (s *SentSecrets) redactQuery(query string) string {
	args := strings.Split(query, "&")
	for i := range args {
		if name, value, ok := strings.Cut(args[i], "="); ok {
			args[i] = name + "=" + s.redact(value)
		}
	}
	return strings.Join(args, "&")
}

// RedactBody returns a JSON, form or multipart body without the provider's key.
func (s *SentSecrets) RedactBody(body []byte) []byte {
	for _, secret := range s.provider.Values {
		quoted, _ := schema.EncodeJSON(secret) // a string always encodes
		for _, form := range [][]byte{quoted[1 : len(quoted)-1], []byte(secret), []byte(url.QueryEscape(secret)), pdk.AppendEscaped(nil, secret)} {
			if bytes.Contains(body, form) {
				body = bytes.ReplaceAll(body, form, bytes.Repeat([]byte("*"), len(form))) // Content-Length stays valid
			}
		}
	}
	return body
}
