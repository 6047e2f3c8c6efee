package mtlsauth

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/internal/x509compat"
)

// Stored acl groups hold these forms, so they must not depend on the version of Go.
func TestFormatDN(t *testing.T) {
	commonName := asn1.ObjectIdentifier{2, 5, 4, 3}
	email := asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
	for want, attribute := range map[string]pkix.AttributeTypeAndValue{
		`CN=\#a\, ü\ `:               {Type: commonName, Value: "#a, ü "},
		`CN=`:                        {Type: commonName, Value: ""},
		`emailAddress=a\+b@c`:        {Type: email, Value: "a+b@c"},
		`1.2.840.113549.1.9.1=#1300`: {Type: email, Value: ""},
		`2.5.4.97=#1303505344`:       {Type: []int{2, 5, 4, 97}, Value: "PSD"},
		`1.2.3=#0c02c3bc`:            {Type: []int{1, 2, 3}, Value: "ü"},
		`1.2.3=#020107`:              {Type: []int{1, 2, 3}, Value: int64(7)},
	} {
		if got := formatDN(pkix.RDNSequence{{attribute}}); got != want {
			t.Errorf("formatDN(%v) = %s, want %s", attribute, got, want)
		}
	}
}

// A deny list may hold a DN in Go 1.27's form, which must convert to exactly what formatDN writes.
func FuzzHexDN(f *testing.F) {
	for _, value := range []string{"PSD", "ü", "#1", " a ", `a\`, `a,1.2.3=b+c`, `"<$1>";`, "a@b"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if value == "" || !utf8.ValidString(value) {
			return
		}
		attribute := func(oid ...int) pkix.AttributeTypeAndValue {
			return pkix.AttributeTypeAndValue{Type: oid, Value: value}
		}
		want := formatDN(pkix.RDNSequence{{attribute(2, 5, 4, 97), attribute(1, 2, 3)}, {attribute(2, 5, 4, 3)}})
		escaped := strings.TrimPrefix(pkix.Name{CommonName: value}.String(), "CN=")
		for _, dn := range []string{"CN=" + escaped + ",2.5.4.97=" + escaped + "+1.2.3=" + escaped, want} {
			if got := x509compat.HexDN(dn); got != want {
				t.Errorf("HexDN(%q) = %q, want %q", dn, got, want)
			}
		}
	})
}
