package mtlsauth

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"golang.org/x/crypto/ocsp"
)

const (
	maxOCSPBytes = 64 << 10

	oidOCSPBasic   = "1.3.6.1.5.5.7.48.1.1"
	oidOCSPNoCheck = "1.3.6.1.5.5.7.48.1.5"
)

// The types below are those of RFC 6960, section 4.2.1. ocsp.ParseResponse cannot be used: it
// rejects RSA-PSS and Ed25519, reads only the first certificate and ignores the issuer in CertID.

type ocspResponse struct {
	Status asn1.Enumerated
	Body   struct {
		Type  asn1.ObjectIdentifier
		Bytes []byte
	} `asn1:"explicit,tag:0,optional"`
}

type responseData struct {
	Version     int `asn1:"explicit,tag:0,optional,default:0"`
	ResponderID asn1.RawValue
	ProducedAt  time.Time `asn1:"generalized"`
	Responses   []singleResponse
	Extensions  []pkix.Extension `asn1:"explicit,tag:1,optional"`
}

type singleResponse struct {
	ID      certID
	Good    asn1.Flag `asn1:"tag:0,optional"`
	Revoked struct {
		Time   time.Time       `asn1:"generalized"`
		Reason asn1.Enumerated `asn1:"explicit,tag:0,optional"`
	} `asn1:"tag:1,optional"`
	Unknown    asn1.Flag        `asn1:"tag:2,optional"`
	ThisUpdate time.Time        `asn1:"generalized"`
	NextUpdate time.Time        `asn1:"generalized,explicit,tag:0,optional"`
	Extensions []pkix.Extension `asn1:"explicit,tag:1,optional"`
}

type certID struct {
	Hash              pkix.AlgorithmIdentifier
	NameHash, KeyHash []byte
	Serial            *big.Int
}

func (id *certID) matchesCertificate(c, issuer *x509.Certificate) bool {
	hash := hashes[id.Hash.Algorithm.String()]
	if hash == 0 || id.Serial.Cmp(c.SerialNumber) != 0 {
		return false
	}
	der, err := ocsp.CreateRequest(c, issuer, &ocsp.RequestOptions{Hash: hash})
	if err != nil {
		return false
	}
	want, err := ocsp.ParseRequest(der)
	return err == nil && bytes.Equal(id.NameHash, want.IssuerNameHash) && bytes.Equal(id.KeyHash, want.IssuerKeyHash)
}

// ocspStatus returns the status of c from one responder, using the cache.
func (l lookup) ocspStatus(address string, c, issuer *x509.Certificate) revocationStatus {
	e := l.responses.get(l, certificateKey(c, issuer)+" "+address, address, func(ctx context.Context, _ revocationStatus) entry[revocationStatus] {
		s := l.fetchOCSP(ctx, address, c, issuer)
		return entry[revocationStatus]{value: s, err: s.err, definite: s.revoked || s.unknown, expires: l.cacheExpiry(address, s.expires, s.err)}
	})

	s := e.value
	s.err = e.err
	s.expires = e.expires
	s.unconfirmed = e.unconfirmed
	return s
}

func (r *revocationChecker) fetchOCSP(ctx context.Context, address string, c, issuer *x509.Certificate) revocationStatus {
	request, err := ocsp.CreateRequest(c, issuer, nil)
	if err != nil {
		return revocationStatus{err: err}
	}
	response, err := r.sources.download(ctx, address, request, nil, maxOCSPBytes)
	if err != nil {
		return revocationStatus{err: err}
	}
	s, envelope, err := parseOCSP(response.Body, c, issuer)
	if err != nil {
		return revocationStatus{err: fmt.Errorf("invalid OCSP response: %w", err)}
	}
	if err := r.verifyResponder(ctx, envelope, issuer); err != nil {
		s.err = err
		s.unverified = true
		s.unknown = false
	}
	return s
}

// parseOCSP returns the status of c in an OCSP response. The caller must verify the envelope.
func parseOCSP(der []byte, c, issuer *x509.Certificate) (s revocationStatus, _ *signedEnvelope, _ error) {
	var (
		response ocspResponse
		envelope signedEnvelope
		data     responseData
	)
	switch err := unmarshalDER(der, &response); {
	case err != nil:
		return s, nil, err
	case response.Status != 0:
		return s, nil, ocsp.ResponseError{Status: ocsp.ResponseStatus(response.Status)}
	case response.Body.Type.String() != oidOCSPBasic:
		return s, nil, fmt.Errorf("unsupported type %s", response.Body.Type)
	}

	if err := unmarshalDER(response.Body.Bytes, &envelope); err != nil {
		return s, nil, err
	}
	if err := unmarshalDER(envelope.Content.FullBytes, &data); err != nil {
		return s, nil, err
	}

	s.err = errors.New("the OCSP responder does not know the certificate")
	for _, single := range data.Responses {
		if !single.ID.matchesCertificate(c, issuer) {
			continue
		}
		expires, stale := checkFreshness(single.ThisUpdate, single.NextUpdate)
		if single.Unknown {
			s.unknown = s.err != nil && stale == nil
			continue
		}

		s = revocationStatus{revoked: !bool(single.Good), onHold: single.Revoked.Reason == ocsp.CertificateHold, asOf: single.ThisUpdate}
		s.err = cmp.Or(stale, rejectCriticalExtensions(data.Extensions...), rejectCriticalExtensions(single.Extensions...))
		s.expires = expires
		if s.revoked {
			break
		}
	}
	return s, &envelope, nil
}

// verifyResponder checks that the issuer, or a responder that it delegated to, signed a response.
func (r *revocationChecker) verifyResponder(ctx context.Context, response *signedEnvelope, issuer *x509.Certificate) error {
	err := response.verify(issuer)
	if err == nil {
		return nil
	}
	for _, raw := range response.Certificates {
		responder, parseErr := x509.ParseCertificate(raw.FullBytes)
		if parseErr != nil || response.verify(responder) != nil {
			continue
		}
		if err = r.verifyDelegation(ctx, responder, issuer); err == nil {
			return nil
		}
	}
	return fmt.Errorf("the OCSP response is signed by neither the issuer nor its responder: %w", err)
}

// verifyDelegation checks that issuer has authorized the responder to sign OCSP responses (RFC 6960,
// section 4.2.2.2).
func (r *revocationChecker) verifyDelegation(ctx context.Context, responder, issuer *x509.Certificate) error {
	var envelope signedEnvelope
	isNoCheck := func(oid asn1.ObjectIdentifier) bool { return oid.String() == oidOCSPNoCheck }
	switch now := time.Now(); {
	case unmarshalDER(responder.Raw, &envelope) != nil || envelope.verify(issuer) != nil:
		return errors.New("another CA issued the responder's certificate")
	case !slices.Contains(responder.ExtKeyUsage, x509.ExtKeyUsageOCSPSigning):
		return errors.New("the responder's certificate lacks the extended key usage OCSPSigning")
	case now.After(responder.NotAfter) || now.Add(clockSkew).Before(responder.NotBefore):
		return errors.New("the responder's certificate has expired or is not yet valid")
	case len(slices.DeleteFunc(responder.UnhandledCriticalExtensions, isNoCheck)) > 0:
		return errors.New("the responder's certificate has an unsupported critical extension")
	case len(responder.CRLDistributionPoints) == 0, slices.ContainsFunc(responder.Extensions, func(e pkix.Extension) bool { return isNoCheck(e.Id) }):
		return nil
	}

	s := lookup{revocationChecker: r, ctx: ctx}.crlStatus(responder, issuer)
	if s.revoked {
		return errors.New("the responder's certificate is revoked")
	}
	return s.err
}
