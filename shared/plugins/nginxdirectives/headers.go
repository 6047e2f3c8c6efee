package nginxdirectives

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/protocols/nginxconf"
)

// headerEdit sets a header, or removes it if the value is empty.
type headerEdit struct {
	name  string
	value template
	// statuses are those of the responses to edit. Nil means all.
	statuses []int
	// open is set if the value, as a host, leaves its domain to a variable. "$tenant.example.com" does not.
	open bool
}

func (e headerEdit) appliesTo(status int) bool {
	return e.statuses == nil || slices.Contains(e.statuses, status)
}

// successStatuses are those to which expires, and add_header without "always", apply.
var successStatuses = []int{200, 201, 204, 206, 301, 302, 303, 304, 307, 308}

func (c *compiler) edit(name, value string) headerEdit {
	if !httpguts.ValidHeaderFieldName(name) || auth.MatchesHeader(name, "Content-Length", "Transfer-Encoding", "Connection", "Upgrade") {
		c.failf("cannot change the header %q", name)
	}
	literals := variablePattern.Split(value, -1)
	open := len(literals) > 1 && !strings.Contains(literals[len(literals)-1], ".")
	return headerEdit{name: name, value: c.template(value), open: open}
}

func (c *compiler) proxyHeader(d directive) {
	c.block.proxyHeaders = append(c.block.proxyHeaders, c.edit(d.Args[0], d.Args[1]))
}

func (c *compiler) hideHeader(d directive) {
	c.block.hiddenHeaders = append(c.block.hiddenHeaders, c.edit(d.Args[0], ""))
}

func (c *compiler) addHeader(d directive) {
	e := c.edit(d.Args[0], d.Args[1])
	if len(d.Args) == 2 {
		e.statuses = successStatuses
	} else if d.Args[2] != "always" {
		c.failf(`expected "always" after the value`)
	}
	c.block.addedHeaders = append(c.block.addedHeaders, e)
}

// moreHeaders compiles the directives of the headers-more module.
func (c *compiler) moreHeaders(d directive) {
	list := &c.block.moreHeaders
	var statuses []int
	if strings.Contains(d.Name, "input") {
		list = &c.block.inputHeaders
	} else if d.Args[0] == "-s" && len(d.Args) > 2 {
		for word := range strings.FieldsSeq(d.Args[1]) {
			status, err := strconv.Atoi(word)
			if err != nil {
				c.failf("expected statuses after -s")
			}
			statuses = append(statuses, status)
		}
		d.Args = d.Args[2:]
	}

	for _, line := range d.Args {
		name, value, _ := strings.Cut(line, ":")
		if strings.HasPrefix(name, "-") {
			c.failf("the option %s is not supported", name)
		}
		if strings.Contains(d.Name, "clear") {
			value = ""
		}
		e := c.edit(strings.TrimSpace(name), value)
		e.statuses = statuses
		*list = append(*list, e)
	}
}

// expiry is an expires directive. It is off if cacheControl is empty, and relative if date is.
type expiry struct {
	date, cacheControl string
	after              time.Duration
}

func (c *compiler) expires(d directive) {
	var e expiry
	text := d.Args[0]
	switch after, ok := nginxconf.Duration(strings.TrimLeft(text, "+-")); {
	case text == "off":
	case text == "epoch":
		e = expiry{date: "Thu, 01 Jan 1970 00:00:01 GMT", cacheControl: "no-cache"}
	case text == "max":
		e = expiry{date: "Thu, 31 Dec 2037 23:55:55 GMT", cacheControl: "max-age=315360000"}
	case !ok:
		c.failf("expected a time, epoch, max or off")
	case text[0] == '-':
		e = expiry{after: -after, cacheControl: "no-cache"}
	default:
		e = expiry{after: after, cacheControl: "max-age=" + strconv.Itoa(int(after.Seconds()))}
	}
	c.block.expires = []expiry{e}
}

// headerValue replaces control characters, which a decoded path or a value over several lines may have.
func headerValue(text string) string {
	if !httpguts.ValidHeaderFieldValue(text) {
		text = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c < ' ' || c == 0x7f }), " ")
	}
	return strings.TrimSpace(text)
}

// removeHeader removes the headers that have a name, which may end with "*".
func removeHeader(h *pdk.Header, name string) {
	prefix, isPattern := strings.CutSuffix(name, "*")
	if !isPattern {
		h.Del(name)
		return
	}
	h.DelFunc(func(f *pdk.Field) bool { return hasNamePrefix(f.Name, prefix) })
}

func hasNamePrefix(name, prefix string) bool {
	return len(name) >= len(prefix) && pdk.SameHeaderName(name[:len(prefix)], prefix)
}

func (r *request) setHeader(h *pdk.Header, e headerEdit, value string) {
	value = headerValue(value)
	if h == &r.x.Request.Header && pdk.EqualFold(e.name, "Host") {
		r.x.Upstream.HostHeader = urlpath.Escape(value)
		if e.open {
			r.x.Upstream.OpenHost = r.x.Upstream.HostHeader
		}
		return
	}
	removeHeader(h, e.name)
	if value != "" {
		h.Add(e.name, value)
	}
}

// editHeaders applies the edits of a block after those of the blocks around it, as headers-more does.
func (r *request) editHeaders(h *pdk.Header, b *block, list func(*block) []headerEdit) {
	if b.parent != nil {
		r.editHeaders(h, b.parent, list)
	}
	for _, e := range list(b) {
		if e.appliesTo(r.x.Response.Status) {
			r.setHeader(h, e, r.expand(e.value))
		}
	}
}

// proxyHeaders evaluates proxy_set_header after authentication. The result sets the headers.
func (r *request) proxyHeaders() (set func()) {
	for _, step := range inherited(r.block, func(b *block) []func(*request) { return b.afterAuth }) {
		step(r)
	}
	edits := inherited(r.block, func(b *block) []headerEdit { return b.proxyHeaders })
	var values []string
	for _, e := range edits {
		values = append(values, r.expand(e.value))
	}
	return func() {
		if r.err != nil {
			_ = r.x.WithReason(r.err.Error()).Fail(http.StatusInternalServerError, "")
		}
		for i, e := range edits {
			r.setHeader(&r.x.Request.Header, e, values[i])
		}
	}
}

func (r *request) setResponseHeaders() {
	x := r.x
	h := &x.Response.Header
	added := make([]pdk.Field, 0, 8) // evaluated first, because a value may come from a hidden header
	for _, e := range inherited(r.block, func(b *block) []headerEdit { return b.addedHeaders }) {
		if value := headerValue(r.expand(e.value)); value != "" && e.appliesTo(x.Response.Status) {
			added = append(added, pdk.Field{Name: e.name, Value: value})
		}
	}

	if x.Source == pdk.SourceUpstream {
		for _, e := range inherited(r.block, func(b *block) []headerEdit { return b.hiddenHeaders }) {
			h.Del(e.name)
		}
		r.rewriteCookies(h)
		r.rewriteRedirects(h)
	}

	for _, e := range inherited(r.block, func(b *block) []expiry { return b.expires }) {
		if e.date == "" {
			e.date = x.Start.Add(e.after).UTC().Format(http.TimeFormat)
		}
		if e.cacheControl != "" && slices.Contains(successStatuses, x.Response.Status) {
			h.Set("Expires", e.date)
			h.Set("Cache-Control", e.cacheControl)
		}
	}

	for _, f := range added {
		if pdk.EqualFold(f.Name, "Content-Type") {
			h.Del(f.Name) // nginx sends both, of which browsers use the last
		}
		h.Add(f.Name, f.Value)
	}
	r.editHeaders(h, r.block, func(b *block) []headerEdit { return b.moreHeaders })
}
