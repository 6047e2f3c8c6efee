package mtlsauth

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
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
