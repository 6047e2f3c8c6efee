package proxycache

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// key is a SHA-256 cache key. Its input has the same format as in Kong:
//
//	consumer:route|method|request line up to the query|query arguments|headers
//
// Without a consumer, the first part is the route ID; without a route, it is "default".
type key [sha256.Size]byte

// text returns the key in hexadecimal.
func (k *key) text(t *pdk.Arena) string {
	return t.Commit(hex.AppendEncode(t.Reserve(2*len(k)), k[:]))
}

// parseKey reads a key in hexadecimal.
func parseKey(s string) (k key, ok bool) {
	if len(s) != 2*len(k) {
		return k, false
	}
	_, err := hex.Decode(k[:], []byte(s))
	return k, err == nil
}

// addressOf returns the shared address of a request, given the digest of its body.
func (p *plugin) addressOf(x *pdk.Exchange, body *key) cacheAddress {
	var buf [16]argument
	arguments := buf[:0]
	if x.Upstream.RawQuery != "" {
		arguments = p.arguments(x, arguments)
	}
	added := p.addedArguments(x)

	b := x.Text.Reserve(512)
	if x.Route == nil {
		b = append(b, "default"...)
	} else {
		owner := x.Credential.ID // identifies users who are not consumers, such as LDAP users
		if x.Consumer != nil {
			owner = x.Consumer.ID
		}
		if owner != "" {
			b = append(append(b, owner...), ':')
		}
		b = append(b, x.Route.ID...)
	}

	b = append(b, '|')
	b = append(b, x.Upstream.Method...)
	b = append(b, '|')
	line := len(b)
	b = append(b, x.Request.Method...)
	b = append(b, ' ')
	b = append(b, x.Request.RawPath...)
	if !x.Request.HasQuery {
		b = append(b, ' ')
		b = append(b, x.Request.Protocol()...)
	}
	if p.IgnoreURICase {
		lowercaseInPlace(b[line:])
	}

	b = append(b, '|')
	b = appendArguments(b, arguments)
	b = append(b, '|')
	b = p.appendHeaders(b, x)
	a := cacheAddress{key: sha256.Sum256(b), workspace: x.Workspace, separate: *body != key{}}

	b = append(b[:0], a.key[:]...)
	if *body != (key{}) {
		b = append(b, body[:]...)
	}
	b = p.appendIdentity(b, x, arguments)
	for _, text := range added {
		b = binary.AppendUvarint(b, uint64(len(text)))
		b = append(b, text...)
	}
	a.id = sha256.Sum256(b)
	return a
}

// addedArguments returns the query parameters that plugins have set, sorted, if vary_query_params may leave
// them out of the key.
func (p *plugin) addedArguments(x *pdk.Exchange) []string {
	query := x.Request.RawQuery
	if x.Request.ReceivedURI != "" {
		_, query, _ = strings.Cut(x.Request.ReceivedURI, "?")
	}
	if len(p.VaryQueryParams) == 0 || query == x.Upstream.RawQuery {
		return nil
	}
	received := sortedArguments(x, query)
	return slices.DeleteFunc(sortedArguments(x, x.Upstream.RawQuery), func(text string) bool {
		_, found := slices.BinarySearch(received, text)
		return found
	})
}

// sortedArguments returns the parameters of a query as decoded "name=value" texts.
func sortedArguments(x *pdk.Exchange, query string) []string {
	var list []string
	for arg, rest, ok := pdk.NextArg(query); ok; arg, rest, ok = pdk.NextArg(rest) {
		list = append(list, x.Text.Concat(pdk.Unescape(&x.Text, arg.Name), "=", pdk.Unescape(&x.Text, arg.Value)))
	}
	slices.Sort(list)
	return list
}

// appendIdentity appends the request properties that Kong's cache key omits or encodes ambiguously. For
// example, the queries a=1:b=2 and a=1&b=2 have the same Kong key, and appending the argument lengths
// tells them apart. The port is included only if the upstream receives it in Host, because nodes that
// share Redis may listen on different ports.
func (p *plugin) appendIdentity(b []byte, x *pdk.Exchange, arguments []argument) []byte {
	q := &x.Request
	start := len(b)
	for _, s := range [...]string{x.Workspace, q.ForwardedProto, pdk.HostName(q.Host), pdk.HostName(q.ForwardedHost), x.Upstream.HostHeader} {
		b = append(append(b, s...), 0)
	}
	if isRedirected(x) {
		b = append(append(b, x.Upstream.Host...), 0)
		b = append(strconv.AppendInt(b, int64(x.Upstream.Port), 10), 0)
	}
	lowercaseInPlace(b[start:])

	start = len(b)
	b = append(append(b, x.Upstream.Path...), 0) // a plugin may have chosen it
	if p.IgnoreURICase {
		lowercaseInPlace(b[start:])
	}

	b = binary.AppendUvarint(b, uint64(len(q.RawPath)))
	b = binary.AppendUvarint(b, uint64(len(arguments)))
	for i := range arguments {
		b = binary.AppendUvarint(b, uint64(len(arguments[i].name)))
		b = binary.AppendUvarint(b, uint64(len(arguments[i].value)))
	}
	for _, name := range p.VaryHeaders {
		size := 0
		for _, f := range q.Header.Fields() {
			if pdk.EqualFold(f.Name, name) {
				size += len(f.Value) + len(",")
			}
		}
		b = binary.AppendUvarint(b, uint64(size))
	}

	for _, group := range x.Groups {
		b = binary.AppendUvarint(b, uint64(len(group)))
		b = append(b, group...)
	}
	for _, g := range x.ConsumerGroups {
		b = append(b, g.ID...)
	}
	b = append(b, x.BackendID()...)
	if x.Service != nil && x.Route != nil && x.Route.Service == nil { // the backend's service may be replaced
		b = append(b, x.Service.ID...)
	}
	return x.AppendCaller(b)
}

func lowercaseInPlace(b []byte) {
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
}

// argument is a decoded query parameter.
type argument struct {
	name, value string
	hasValue    bool
	// order is the index of the name in vary_query_params.
	order int
}

// arguments appends the query parameters that are part of the cache key to list, and sorts it.
func (p *plugin) arguments(x *pdk.Exchange, list []argument) []argument {
	for arg, rest, ok := pdk.NextArg(x.Upstream.RawQuery); ok; arg, rest, ok = pdk.NextArg(rest) {
		a := argument{name: pdk.Unescape(&x.Text, arg.Name), value: pdk.Unescape(&x.Text, arg.Value), hasValue: arg.HasValue}
		if len(p.VaryQueryParams) > 0 {
			a.order = slices.Index(p.VaryQueryParams, a.name)
			if a.order < 0 {
				continue
			}
		}
		list = append(list, a)
	}

	slices.SortFunc(list, func(a, b argument) int {
		if a.order != b.order {
			return a.order - b.order
		}
		if n := strings.Compare(a.name, b.name); n != 0 {
			return n
		}
		return strings.Compare(a.value, b.value)
	})
	return list
}

// appendArguments appends sorted query arguments in the format of Kong's cache key: a=1&b=2&b=3&c
// becomes "a=1:b=2,3:c".
func appendArguments(b []byte, list []argument) []byte {
	for i := range list {
		switch a := &list[i]; {
		case i > 0 && list[i-1].name == a.name:
			b = append(b, ',')
			b = append(b, a.value...)
		default:
			if i > 0 {
				b = append(b, ':')
			}
			b = append(b, a.name...)
			if a.hasValue {
				b = append(b, '=')
				b = append(b, a.value...)
			}
		}
	}
	return b
}

func (p *plugin) appendHeaders(b []byte, x *pdk.Exchange) []byte {
	first := true
	fields := x.Request.Header.Fields()
	for _, name := range p.VaryHeaders {
		n := 0
		for i := range fields {
			if !pdk.EqualFold(fields[i].Name, name) {
				continue
			}

			switch {
			case n > 0:
				b = append(b, ',')
			default:
				if !first {
					b = append(b, ':')
				}
				b = append(b, name...)
				b = append(b, '=')
			}

			first = false
			b = append(b, fields[i].Value...)
			n++
		}
	}

	return b
}

// isRedirected reports whether a plugin chose another upstream than the service's.
func isRedirected(x *pdk.Exchange) bool {
	if x.Service == nil {
		return x.Upstream.Host != ""
	}
	return x.Upstream.Host != x.Service.Host || x.Upstream.Port != x.Service.Port
}
