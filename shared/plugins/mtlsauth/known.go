package mtlsauth

import (
	"crypto/sha256"
	"crypto/x509"
	"slices"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
)

const (
	maxKnownRevoked = 100_000
	maxKnownCRLs    = 64
)

// knownRevocations holds the revocations and CRLs that a node has verified. It is shared by all configs
// and never expires. This keeps a revoked certificate rejected during a CA outage, a replay of old
// responses or a config change. It is safe for concurrent use.
type knownRevocations struct {
	mu      sync.Mutex // makes the updates atomic
	revoked *lru.Cache[string, revocationStatus]
	crls    *lru.Cache[string, *crl]
}

func newKnownRevocations() any {
	k := &knownRevocations{}
	k.revoked, _ = lru.New[string, revocationStatus](maxKnownRevoked) // fails only for sizes below 1
	k.crls, _ = lru.New[string, *crl](maxKnownCRLs)
	return k
}

// issuerKey identifies a CA by name and key, which renewed and cross-signed certificates share.
func issuerKey(issuer *x509.Certificate) string {
	sum := sha256.Sum256(slices.Concat(issuer.RawSubject, issuer.RawSubjectPublicKeyInfo))
	return string(sum[:])
}

func certificateKey(c, issuer *x509.Certificate) string {
	return issuerKey(issuer) + c.SerialNumber.String()
}

// isRevoked reports whether c is known to be revoked permanently.
func (k *knownRevocations) isRevoked(c, issuer *x509.Certificate) bool {
	if s, ok := k.revoked.Get(certificateKey(c, issuer)); ok && !s.onHold {
		return true
	}
	return slices.ContainsFunc(c.CRLDistributionPoints, func(address string) bool {
		l, ok := k.crls.Get(issuerKey(issuer) + address)
		return ok && l.revokesPermanently(c.SerialNumber.String())
	})
}

// update records a revocation status of c and reports whether c counts as revoked. A revocation is
// permanent unless its reason is certificateHold, which a newer status can lift.
func (k *knownRevocations) update(c, issuer *x509.Certificate, s revocationStatus) (revoked bool) {
	key := certificateKey(c, issuer)
	k.mu.Lock()
	defer k.mu.Unlock()
	before, known := k.revoked.Get(key)
	newer := s.asOf.After(before.asOf)
	verifiedRevoked := s.revoked && !s.unverified
	switch {
	case known && !before.onHold:
		return true
	case verifiedRevoked && (!s.onHold || newer):
		k.revoked.Add(key, s)
	case known && !s.revoked && s.err == nil && newer:
		k.revoked.Remove(key)
		return false
	}
	return known || s.revoked
}

// newestCRL records l, which may be nil, and returns the newest verified CRL from its address. If
// there is none, it returns l.
func (k *knownRevocations) newestCRL(address string, issuer *x509.Certificate, l *crl) *crl {
	key := issuerKey(issuer) + address
	k.mu.Lock()
	defer k.mu.Unlock()
	verified := l != nil && l.signatureErr == nil
	last, ok := k.crls.Get(key)
	// Keep the previous CRL unless l is verified and newer. A previous CRL that is dated in the future
	// is replaced anyway, because it would block all later ones.
	if ok && !verified {
		return last
	}
	if ok && l.olderThan(last) && !inFuture(last.thisUpdate) {
		return last
	}
	if verified {
		k.crls.Add(key, l)
	}
	return l
}
