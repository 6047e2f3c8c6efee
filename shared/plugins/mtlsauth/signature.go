package mtlsauth

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

const oidRSAPSS = "1.2.840.113549.1.1.10"

var signatureAlgorithms = map[string]x509.SignatureAlgorithm{
	"1.2.840.113549.1.1.5":  x509.SHA1WithRSA,
	"1.2.840.113549.1.1.11": x509.SHA256WithRSA,
	"1.2.840.113549.1.1.12": x509.SHA384WithRSA,
	"1.2.840.113549.1.1.13": x509.SHA512WithRSA,
	"1.2.840.10045.4.1":     x509.ECDSAWithSHA1,
	"1.2.840.10045.4.3.2":   x509.ECDSAWithSHA256,
	"1.2.840.10045.4.3.3":   x509.ECDSAWithSHA384,
	"1.2.840.10045.4.3.4":   x509.ECDSAWithSHA512,
	"1.3.101.112":           x509.PureEd25519,
}

var hashes = map[string]crypto.Hash{
	"1.3.14.3.2.26":          crypto.SHA1,
	"2.16.840.1.101.3.4.2.1": crypto.SHA256,
	"2.16.840.1.101.3.4.2.2": crypto.SHA384,
	"2.16.840.1.101.3.4.2.3": crypto.SHA512,
}

// signedEnvelope is the ASN.1 envelope of certificates, CRLs and basic OCSP responses.
type signedEnvelope struct {
	Content      asn1.RawValue
	Algorithm    pkix.AlgorithmIdentifier
	Signature    asn1.BitString
	Certificates []asn1.RawValue `asn1:"explicit,tag:0,optional"` // OCSP only
}

// unmarshalDER decodes exactly one DER value.
func unmarshalDER(der []byte, into any) error {
	rest, err := asn1.Unmarshal(der, into)
	if err == nil && len(rest) > 0 {
		return errors.New("trailing data after an ASN.1 value")
	}
	return err
}

// verify checks that the key of signer made the signature.
func (s *signedEnvelope) verify(signer *x509.Certificate) error {
	oid := s.Algorithm.Algorithm.String()
	if oid == oidRSAPSS {
		return s.verifyPSS(signer)
	}
	algorithm, ok := signatureAlgorithms[oid]
	if !ok {
		return fmt.Errorf("unsupported signature algorithm %s", oid)
	}
	return signer.CheckSignature(algorithm, s.Content.FullBytes, s.Signature.RightAlign())
}

// verifyPSS verifies an RSA-PSS signature. It calls crypto/rsa directly, because crypto/x509 supports
// neither OpenSSL's default salt length nor keys that are restricted to PSS.
func (s *signedEnvelope) verifyPSS(signer *x509.Certificate) error {
	var parameters struct {
		Hash pkix.AlgorithmIdentifier `asn1:"explicit,tag:0,optional"`
	}
	if err := unmarshalDER(s.Algorithm.Parameters.FullBytes, &parameters); err != nil {
		return fmt.Errorf("parse RSA-PSS parameters: %w", err)
	}

	hash := crypto.SHA1 // the default of RFC 4055
	if oid := parameters.Hash.Algorithm; oid != nil {
		hash = hashes[oid.String()]
		if hash == 0 {
			return fmt.Errorf("unsupported RSA-PSS hash %s", oid)
		}
	}

	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}

	if err := unmarshalDER(signer.RawSubjectPublicKeyInfo, &info); err != nil {
		return err
	}

	key, err := x509.ParsePKCS1PublicKey(info.Key.RightAlign())
	if err != nil {
		return errors.New("the signature is RSA-PSS, but the signer has no RSA key")
	}

	digest := hash.New()
	digest.Write(s.Content.FullBytes)
	return rsa.VerifyPSS(key, hash, digest.Sum(nil), s.Signature.RightAlign(), &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthAuto})
}

// sameName compares two DER names, whatever string types they use.
func sameName(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}

	var x, y pkix.RDNSequence
	if err := unmarshalDER(a, &x); err != nil {
		return false
	}
	if err := unmarshalDER(b, &y); err != nil {
		return false
	}
	return x.String() == y.String()
}

// rejectCriticalExtensions returns an error if one of the extensions is critical.
func rejectCriticalExtensions(extensions ...pkix.Extension) error {
	for _, e := range extensions {
		if e.Critical {
			return fmt.Errorf("unsupported critical extension %s", e.Id)
		}
	}
	return nil
}
