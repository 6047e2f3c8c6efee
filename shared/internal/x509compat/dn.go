package x509compat

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"regexp"
	"strings"
)

var (
	dnAttribute = regexp.MustCompile(`(?:\\.|[^,+\\])+`)
	dnEscape    = regexp.MustCompile(`\\(.)`)
)

// HexDN converts a DN from Go 1.27's form, such as CN=a,2.5.4.97=PSD, to Go 1.26's, CN=a,2.5.4.97=#1303505344.
// It changes only the values of attributes that are named by an OID.
func HexDN(dn string) string {
	return dnAttribute.ReplaceAllStringFunc(dn, func(attribute string) string {
		oid, value, found := strings.Cut(attribute, "=")
		if _, err := x509.ParseOID(oid); err != nil || !found || strings.HasPrefix(value, "#") {
			return attribute
		}
		der, err := asn1.Marshal(dnEscape.ReplaceAllString(value, "$1"))
		if err != nil {
			return attribute // no DN has invalid UTF-8
		}
		return oid + "=#" + hex.EncodeToString(der)
	})
}
