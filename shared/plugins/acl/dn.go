package acl

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// dnList holds the distinguished names of a deny list. Matching is loose, so it must not be used for an allow list.
type dnList []*ldap.DN

// parseDNs returns the groups that are distinguished names. Each is listed in both orders, because
// `openssl x509 -subject` prints the reverse of RFC 4514's, and the spelling does not show which is meant.
func parseDNs(groups []string) (list dnList) {
	for _, group := range groups {
		dn, err := ldap.ParseDN(toRFC4514(group))
		if err != nil || len(dn.RDNs) == 0 {
			continue
		}
		reversed := slices.Clone(dn.RDNs)
		slices.Reverse(reversed)
		list = append(list, dn, &ldap.DN{RDNs: reversed})
	}
	return list
}

var (
	// quotedValue matches a value such as "A, B", or else an escaped character, which does not begin one.
	quotedValue = regexp.MustCompile(`\\.|"(?:\\.|[^"\\])*"`)
	// RFC 4514 has no quotes. These replacers keep what is already escaped.
	fromQuoted = strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `"`, ``, ` `, `\20`, `#`, `\#`, `+`, `\+`, `,`, `\,`, `;`, `\;`, `<`, `\<`, `>`, `\>`)
	// fromSlashes converts the form /O=M\xC3\xBCller/CN=a, which escapes only bytes, "/" and "+".
	fromSlashes = strings.NewReplacer(
		`\x`, `\`, `\/`, `/`, `\+`, `\+`, `\`, `\\`, `/`, `,`,
		`"`, `\"`, ` `, `\20`, `#`, `\#`, `,`, `\,`, `;`, `\;`, `<`, `\<`, `>`, `\>`,
	)
)

// toRFC4514 respells a name as OpenSSL prints it, and keeps its order.
func toRFC4514(name string) string {
	name = strings.TrimPrefix(name, "subject=")
	if rest, ok := strings.CutPrefix(name, "/"); ok {
		return fromSlashes.Replace(rest)
	}
	return quotedValue.ReplaceAllStringFunc(name, func(match string) string {
		if match[0] != '"' {
			return match
		}
		return fromQuoted.Replace(match)
	})
}

// containsAny reports whether one of the groups spells a name of the list.
func (l dnList) containsAny(groups []string) bool {
	if len(l) == 0 {
		return false
	}
	for _, group := range groups {
		dn, err := ldap.ParseDN(group)
		if err != nil {
			continue
		}
		for _, listed := range l {
			if slices.EqualFunc(listed.RDNs, dn.RDNs, matchesRDN) {
				return true
			}
		}
	}
	return false
}

// matchesRDN ignores the order of the attributes.
func matchesRDN(a, b *ldap.RelativeDN) bool {
	if len(a.Attributes) != len(b.Attributes) {
		return false
	}
	for _, want := range a.Attributes {
		found := slices.ContainsFunc(b.Attributes, func(got *ldap.AttributeTypeAndValue) bool {
			return got.Value == want.Value && mayBeSameType(got.Type, want.Type)
		})
		if !found {
			return false
		}
	}
	return true
}

// shortTypes has the types that mtls-auth abbreviates, by OpenSSL's long name.
var shortTypes = map[string]string{
	"commonName": "CN", "countryName": "C", "localityName": "L", "organizationName": "O", "organizationalUnitName": "OU",
	"stateOrProvinceName": "ST", "streetAddress": "STREET",
}

// mayBeSameType lets an OID stand for any named type, because OpenSSL has names for many more than mtls-auth.
func mayBeSameType(a, b string) bool {
	return strings.EqualFold(cmp.Or(shortTypes[a], a), cmp.Or(shortTypes[b], b)) || isOID(a) != isOID(b)
}

func isOID(attributeType string) bool { return strings.Trim(attributeType, "0123456789.") == "" }
