package record

import (
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func appendRequestHeaders(b []byte, x *pdk.Exchange) []byte {
	q := &x.Request
	b = append(b, '{')
	if q.Host != "" {
		b = append(b, `"host":`...)
		b = AppendString(b, q.Host)
	}
	b = appendHeaders(b, x, q.LogHeader().Fields(), q.Host != "", "")
	return append(b, '}')
}

func appendResponseHeaders(b []byte, x *pdk.Exchange) []byte {
	r := &x.Response
	b = append(b, '{')
	from := len(b)
	b = appendHeaders(b, x, r.Header.Fields(), false, "connection")
	if r.HeadSent && r.ContentLength >= 0 && r.Status != 101 && !r.Header.Has("Content-Length") && !r.Header.Has("Transfer-Encoding") {
		if len(b) > from { // the server adds Content-Length when it writes the headers, so r.Header lacks it
			b = append(b, ',')
		}
		b = append(appendInt(b, `"content-length":"`, r.ContentLength), '"')
	}

	if r.HeadSent && x.Request.Proto < 20 {
		if len(b) > from {
			b = append(b, ',')
		}
		switch {
		case r.Status == 101:
			b = append(b, `"connection":"upgrade"`...)
		case r.KeepAlive:
			b = append(b, `"connection":"keep-alive"`...)
		default:
			b = append(b, `"connection":"close"`...)
		}
	}

	return append(b, '}')
}

// appendHeaders appends headers with lower-case names, and repeated headers as arrays. It skips the
// header named exclude.
func appendHeaders(b []byte, x *pdk.Exchange, fields []pdk.Field, comma bool, exclude string) []byte {
	n := min(len(fields), maxHeadersOrArgs)
	// Count the names by hash. A name whose count is 1 is unique, which saves the search for
	// duplicates.
	var counts [256]uint8
	var hashes [maxHeadersOrArgs]uint8
	fields = fields[:n]
	for i := range fields {
		hashes[i] = nameHash(fields[i].Name)
		counts[hashes[i]]++
	}

	secret := x.Secrets.HeaderFilter()
	shortest := shortestSecret(x)
	for i := range fields {
		f := &fields[i]
		if exclude != "" && pdk.EqualFold(f.Name, exclude) {
			continue
		}
		hash := hashes[i]
		mayRepeat := counts[hash] > 1
		if mayRepeat && hasHeader(fields[:i], f.Name) {
			continue
		}

		if comma {
			b = append(b, ',')
		}
		comma = true
		mayHaveURL := true
		if common := commonKeys[hash]; common != nil && common.name == f.Name {
			b = append(b, common.key...)
			mayHaveURL = common.hasURL
		} else {
			b = append(appendQuoted(b, f.Name, true), ':')
		}

		if !mayRepeat || !hasHeader(fields[i+1:n], f.Name) || x.Secrets.IsHeader(f.Name) {
			value := f.Value
			if secret.MayHave(f.Name) || len(value) >= shortest || (mayHaveURL && strings.IndexByte(value, '=') >= 0) { // most have nothing to mask
				value = RedactHeader(x, f.Name, value)
			}
			b = AppendString(b, value)
			continue
		}

		b = append(b, '[')
		b = AppendString(b, RedactHeader(x, f.Name, f.Value))
		for j := i + 1; j < n; j++ {
			if pdk.EqualFold(fields[j].Name, f.Name) {
				b = append(b, ',')
				b = AppendString(b, RedactHeader(x, f.Name, fields[j].Value))
			}
		}
		b = append(b, ']')
	}
	return b
}

// headerKey is a header name, and the same as a JSON key with its colon.
type headerKey struct {
	name, key string
	// hasURL is set if the value may have a query.
	hasURL bool
}

// commonKeys holds the keys of frequent headers, by nameHash.
var commonKeys = func() (keys [256]*headerKey) {
	for _, name := range []string{
		"Accept", "Accept-Encoding", "Accept-Language", "Authorization", "Cache-Control", "Content-Length", "Content-Type", "Cookie",
		"Date", "Origin", "Referer", "Sec-Fetch-Dest", "Sec-Fetch-Mode", "Sec-Fetch-Site", "Server", "User-Agent", "Vary", "Via",
		"X-Kong-Proxy-Latency", "X-Kong-Request-Id", "X-Kong-Upstream-Latency", "X-Consumer-ID", "X-Consumer-Username", "X-Credential-Identifier",
		"RateLimit-Limit", "RateLimit-Remaining", "RateLimit-Reset", "Access-Control-Allow-Credentials", "Access-Control-Allow-Origin",
		"X-RateLimit-Limit-Minute", "X-RateLimit-Remaining-Minute", "X-RateLimit-Limit-Hour", "X-RateLimit-Remaining-Hour",
	} {
		keys[nameHash(name)] = &headerKey{name, string(appendQuoted(nil, name, true)) + ":", name == "Referer"}
	}
	return keys
}()

// nameHash returns a case-insensitive hash of a header name.
func nameHash(name string) uint8 {
	if name == "" {
		return 0
	}
	return uint8(len(name))*11 + (name[uint(len(name))*3/4]|0x20)*5 + (name[len(name)-1] | 0x20)
}

func hasHeader(fields []pdk.Field, name string) bool {
	for i := range fields {
		if len(fields[i].Name) == len(name) && pdk.EqualFold(fields[i].Name, name) {
			return true
		}
	}
	return false
}

// appendQuery appends the query arguments as an object. An argument without a value becomes true, and a
// repeated one becomes an array.
func appendQuery(b []byte, raw string) []byte {
	b = append(b, '{')
	n := 0
	for arg, rest, more := pdk.NextArg(raw); more && n < maxHeadersOrArgs; arg, rest, more = pdk.NextArg(rest) {
		n++
		if hasArg(raw, arg.Name, n-1) {
			continue
		}

		if b[len(b)-1] != '{' {
			b = append(b, ',')
		}
		b = appendUnescaped(b, arg.Name)
		b = append(b, ':')
		first := len(b)
		b = appendArg(b, arg)

		count := 1
		m := n
		for next, rest, more := pdk.NextArg(rest); more && m < maxHeadersOrArgs; next, rest, more = pdk.NextArg(rest) {
			m++
			if next.Name != arg.Name {
				continue
			}
			if count == 1 {
				b = append(b, 0)
				copy(b[first+1:], b[first:])
				b[first] = '['
			}
			count++
			b = append(b, ',')
			b = appendArg(b, next)
		}
		if count > 1 {
			b = append(b, ']')
		}
	}
	return append(b, '}')
}

// hasArg reports whether one of the first n query arguments has the given name.
func hasArg(raw, name string, n int) bool {
	for arg, rest, more := pdk.NextArg(raw); more && n > 0; arg, rest, more = pdk.NextArg(rest) {
		if arg.Name == name {
			return true
		}
		n--
	}
	return false
}

func appendArg(b []byte, arg pdk.Arg) []byte {
	if !arg.HasValue {
		return append(b, "true"...)
	}
	return appendUnescaped(b, arg.Value)
}

func appendUnescaped(b []byte, s string) []byte {
	if strings.ContainsAny(s, "%+") {
		var buf [128]byte
		s = string(pdk.AppendUnescaped(buf[:0], s))
	}
	return AppendString(b, s)
}

// appendMember appends key, which includes its comma and colon, and a string value. It appends nothing
// if value is empty.
func appendMember(b []byte, key, value string) []byte {
	if value == "" {
		return b
	}
	return AppendString(append(b, key...), value)
}

func appendStrings(b []byte, key string, list []string) []byte {
	if list == nil {
		return b
	}
	b = append(append(b, key...), '[')
	for i, s := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendString(b, s)
	}
	return append(b, ']')
}

func appendInt(b []byte, key string, n int64) []byte {
	return strconv.AppendInt(append(b, key...), n, 10)
}

func appendNumber(b []byte, n int64) []byte {
	if 0 <= n && n <= 9 { // as most latencies are
		return append(b, '0'+byte(n))
	}
	return strconv.AppendInt(b, n, 10)
}

func appendBool(b []byte, key string, v bool) []byte {
	return strconv.AppendBool(append(b, key...), v)
}
