package redact

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

// maxPresented bounds the values that a client can make the logs search for.
const maxPresented = 4

// CollectPresented adds the credentials that a client has sent to x.Secrets, so that they stay masked wherever a
// plugin or the upstream copies them. A short one could be mistaken for another value, and is masked only by its name.
func CollectPresented(x *pdk.Exchange) {
	names := x.Secrets.Workspace
	left := maxPresented
	add := func(value string) {
		if len(value) >= record.MinEmbeddedSecret && left > 0 {
			x.Secrets.Add(value)
			left--
		}
	}

	for _, f := range x.Request.Header.Fields() {
		if names.Filter().MayHave(f.Name) && names.Has(f.Name) && !pdk.EqualFold(f.Name, "Cookie") {
			_, credential, hasScheme := strings.Cut(f.Value, " ")
			if !hasScheme {
				credential = f.Value
			}
			add(credential)
		}
	}
	for arg, rest, more := pdk.NextArg(x.Request.RawQuery); more; arg, rest, more = pdk.NextArg(rest) {
		if names.Has(pdk.Unescape(&x.Text, arg.Name)) {
			add(pdk.Unescape(&x.Text, arg.Value))
		}
	}
}

// CollectToken adds the token that a plugin has verified, which may come from a body, a cookie or a provider.
func CollectToken(x *pdk.Exchange) {
	if len(x.Credential.Token) >= record.MinEmbeddedSecret {
		x.Secrets.Add(x.Credential.Token)
	}
}

// neverSecret are the headers that plugins set to describe the body or the caller.
var neverSecret = []string{
	"Accept", "Accept-Encoding", "Content-Length", "Content-Type",
	"X-Consumer-ID", "X-Consumer-Custom-ID", "X-Consumer-Username", "X-Credential-Identifier", "X-Anonymous-Consumer",
}

// Before is the upstream request as it was before a phase.
type Before struct {
	Headers     []pdk.Field
	Path, Query string
}

// CollectSent adds to x.Secrets each header, query value and path segment that a phase of i has added, unless the
// request or the config already showed it. This also finds derived secrets, such as tokens.
func CollectSent(x *pdk.Exchange, i *plan.Instance, before Before) {
	q := &x.Request
	up := &x.Upstream
	for _, f := range q.Header.Fields() {
		known := slices.ContainsFunc(before.Headers, func(old pdk.Field) bool { return old.Value == f.Value })
		public := f.Value == "" || slices.ContainsFunc(neverSecret, func(name string) bool { return pdk.EqualFold(name, f.Name) })
		if !known && !public && i.Secrets.MayInclude(f.Value) {
			x.Secrets.Add(f.Value)
		}
	}

	for arg, rest, more := pdk.NextArg(up.RawQuery); more && up.RawQuery != before.Query; arg, rest, more = pdk.NextArg(rest) {
		isProviderOption := i.Secrets.ToProvider && !slices.Contains(i.Secrets.Values, pdk.Unescape(&x.Text, arg.Value))
		if !isProviderOption {
			collectEscaped(x, i, arg.Value, before.Query)
		}
	}

	if i.Secrets.ToProvider {
		return
	}
	if up.Path != before.Path {
		for segment := range strings.SplitSeq(up.Path, "/") {
			collectEscaped(x, i, segment, before.Path)
		}
	}
	if q.Replaced {
		for _, secret := range i.Secrets.Values {
			if value := plan.EntryValue(secret); len(value) >= record.MinEmbeddedSecret {
				x.Secrets.Add(value)
			}
		}
	}
}

// collectEscaped adds a part of the URL, unless the URL had it before.
func collectEscaped(x *pdk.Exchange, i *plan.Instance, value, before string) {
	if strings.Contains(before, value) {
		return
	}
	if i.Secrets.MayInclude(value) || i.Secrets.MayInclude(pdk.Unescape(&x.Text, value)) {
		x.Secrets.Add(value)
	}
}

// Inherit gives a subrequest the secrets of its parent, and those that a tool may have put on it.
func Inherit(child, parent *pdk.Exchange, toolSecrets []string) {
	child.Secrets = parent.Secrets.Clone()
	child.Secrets.Inherited = true
	for _, secret := range toolSecrets {
		child.Secrets.Add(secret)
	}
}
