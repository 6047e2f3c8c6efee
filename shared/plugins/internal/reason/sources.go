package reason

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxArrived is the number of headers and parameters that a reason names.
const maxArrived = 4

// Sources says where a plugin looks for a credential.
type Sources struct {
	// Headers, Query, Cookies and Body hold names.
	Headers, Query, Cookies, Body []string
	// Scheme must start the value of a header, unless it is "". Syntax describes what follows it, if the
	// plugin ignores other values.
	Scheme, Syntax string
	// Other describes one more source, or is "".
	Other string
	// Disabled holds names that the plugin would read in another source.
	Disabled []string
}

// Missing explains why a request has no credential.
type Missing struct {
	sources Sources
	names   []string
	text    string
	// brief is set if the request continues as the anonymous consumer.
	brief bool
}

// NewMissing returns the explanation for a credential such as "API key".
func NewMissing(credential string, s Sources) *Missing {
	var places []string
	add := func(kind Plain, names []string, suffix Plain) {
		if len(names) > 0 {
			places = append(places, Format(nil, "%v %v%v", kind, names, suffix))
		}
	}

	var scheme Plain
	if s.Scheme != "" {
		scheme = Plain(" with the scheme " + s.Scheme)
	}

	add("header", s.Headers, scheme)
	add("query parameter", s.Query, "")
	add("cookie", s.Cookies, "")
	add("body field", s.Body, "")
	if s.Other != "" {
		places = append(places, s.Other)
	}

	expected := "expected " + strings.Join(places, " or ")
	if places == nil {
		expected = "the config enables no place to read one from"
	}

	return &Missing{
		sources: s,
		names:   slices.Concat(s.Headers, s.Query, s.Cookies, s.Body, s.Disabled),
		text:    "no " + credential + " in the request: " + expected,
	}
}

// Basic returns the explanation for a username and password in the format of HTTP Basic authentication.
func Basic(scheme string) *Missing {
	return NewMissing(scheme+" credentials", Sources{Headers: []string{"Authorization"}, Scheme: scheme, Syntax: "base64 of username:password"})
}

// Bearer returns the explanation for a bearer token in Authorization, or in a query parameter or body field.
func Bearer(parameters ...string) *Missing {
	return NewMissing("token", Sources{Headers: []string{"Authorization"}, Scheme: "Bearer", Query: parameters, Body: parameters})
}

// WithAnonymous returns the explanation for a config with an anonymous consumer, unless that is "". With such
// a consumer most requests succeed, so Reason lists what a request has instead only if the request is traced.
func (m Missing) WithAnonymous(consumer string) *Missing {
	m.brief = consumer != ""
	return &m
}

// Reason says where the credential was expected, and what the request has instead. It does not allocate.
func (m *Missing) Reason(x *pdk.Exchange) string {
	if m.brief && !x.KeepsNotes() {
		return m.text
	}
	if x.Request.IsCORSPreflight() {
		return x.Text.Concat(m.text, ", but got a CORS preflight, which browsers send without credentials, and no cors plugin responded to it")
	}
	if arrived := m.Arrived(x); arrived != "" {
		return x.Text.Concat(m.text, ", but got ", string(arrived))
	}
	return m.text
}

// Arrived lists the parts of a request that may be meant as credentials, or returns "". It shows only names and
// schemes that are configured or well known, because a client may have put its secret in their place.
func (m *Missing) Arrived(x *pdk.Exchange) Plain {
	list := arrivals{text: &x.Text}
	for _, f := range x.Request.Header.Fields() {
		if m.isCredentialName(f.Name) {
			list.add("header", f.Name, m.describeHeader(&x.Text, f))
		} else if len(m.sources.Cookies) > 0 && pdk.EqualFold(f.Name, "Cookie") {
			m.addCookies(&list, f.Value)
		}
	}
	for arg, rest, ok := pdk.NextArg(x.Request.RawQuery); ok; arg, rest, ok = pdk.NextArg(rest) {
		if m.isCredentialName(arg.Name) {
			list.add("query parameter", arg.Name, describeValue(arg.Value))
		}
	}
	return list.joined
}

func (m *Missing) addCookies(list *arrivals, header string) {
	for cookie := range strings.SplitSeq(header, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(cookie), "=")
		if m.isCredentialName(name) {
			list.add("cookie", name, describeValue(value))
		}
	}
}

// arrivals joins the first parts that Arrived finds.
type arrivals struct {
	text   *pdk.Arena
	joined Plain
	count  int
}

func (a *arrivals) add(kind Plain, name string, detail Plain) {
	if a.count == maxArrived {
		return
	}
	var separator Plain
	if a.count > 0 {
		separator = " and "
	}
	a.joined = Plain(Format(a.text, "%v%v%v %v%v", a.joined, separator, kind, name, detail))
	a.count++
}

func describeValue(value string) Plain {
	if value == "" {
		return " without a value"
	}
	return ""
}

func (m *Missing) describeHeader(t *pdk.Arena, f pdk.Field) Plain {
	want := m.sources.Scheme
	scheme, rest := cutScheme(f.Value)
	if word, after, _ := strings.Cut(f.Value, " "); want != "" && pdk.EqualFold(word, want) {
		scheme = want
		rest = after
	}

	switch {
	case f.Value == "":
		return describeValue(f.Value)
	case scheme != "" && rest == "":
		return Plain(t.Concat(" with nothing after the scheme ", scheme))
	case scheme != "" && scheme == want && m.sources.Syntax != "":
		return Plain(t.Concat(" with the scheme ", scheme, " and a value that is not ", m.sources.Syntax))
	case scheme != "":
		return Plain(t.Concat(" with the scheme ", scheme))
	case want == "" || !slices.ContainsFunc(m.sources.Headers, func(name string) bool { return pdk.EqualFold(name, f.Name) }):
		return ""
	case strings.ContainsAny(f.Value[:1], `"'`):
		return " with a value in quotes"
	case strings.Contains(f.Value, " "):
		return " with an unknown scheme"
	}

	return " without a scheme"
}

var schemes = []string{
	"Bearer", "Bearer:", "Basic", "Token", "JWT", "ApiKey", "Api-Key", "Key", "hmac", "Signature", "LDAP", "Digest", "Negotiate", "NTLM", "DPoP", "OAuth",
	"AWS4-HMAC-SHA256",
}

// cutScheme returns the well-known scheme that starts a value, or "", and the text after it.
func cutScheme(value string) (scheme, rest string) {
	word, rest, _ := strings.Cut(value, " ")
	for _, known := range schemes {
		if pdk.EqualFold(word, known) {
			return known, rest
		}
	}
	return "", value
}

// isCredentialName reports whether a name is configured or usual for a credential, whatever its case and
// separators.
func (m *Missing) isCredentialName(name string) bool {
	for _, configured := range m.names {
		if pdk.EqualFold(name, configured) {
			return true
		}
	}

	if name == "" {
		return false
	}
	switch name[len(name)-1] | 0x20 {
	case 'y', 'n', 'h', 'r', 't': // the last letters of the names below; most other names skip the copy
	default:
		return false
	}

	var letters [len("proxyauthorization")]byte
	n := 0
	for _, c := range []byte(name) {
		if c == '-' || c == '_' {
			continue
		}
		if n == len(letters) {
			return false
		}
		letters[n] = c | 0x20
		n++
	}

	switch strings.TrimPrefix(string(letters[:n]), "x") {
	case "authorization", "proxyauthorization", "authorisation", "authentication", "auth", "apikey", "key", "authkey", "accesskey", "appkey",
		"token", "apitoken", "authtoken", "accesstoken", "idtoken", "jwt", "jwttoken", "bearer":
		return true
	}
	return false
}
