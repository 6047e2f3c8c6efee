package mtlsauth

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/ocsp"
)

const maxCRLBytes = 32 << 20

// fetchedCRL is the result of downloading a CRL. After a failed download, crl is the last known CRL or
// nil.
type fetchedCRL struct {
	*crl
	err     error
	expires time.Time
}

// crlStatus returns the revocation status of c from its CRLs (RFC 5280, section 6.3.3). The certificate
// is good if no CRL lists it and the current CRLs together cover all revocation reasons.
func (r *revocationChecker) crlStatus(c, issuer *x509.Certificate) (revocationStatus, error) {
	points, err := distributionPoints(c, oidCRLDistributionPoints)
	total := revocationStatus{expires: c.NotAfter, asOf: time.Now(), err: err}
	covered := 0
	for _, point := range points {
		for _, address := range distributionPointURLs(point) {
			s, reasons, err := r.distributionPointStatus(address, point, c, issuer)
			if err != nil || s.revoked {
				return s, err
			}

			total.expires = earlier(total.expires, s.expires)
			if s.err != nil {
				total.err = s.err
				continue
			}

			total.asOf = earlier(total.asOf, s.asOf)
			covered |= reasons
			if covered == allReasons {
				total.err = nil
				return total, nil
			}
		}
	}

	total.err = cmp.Or(total.err, errors.New("the certificate's CRLs do not cover all revocation reasons"))
	return total, nil
}

// distributionPointStatus returns the status of c from the complete CRL at an address and its delta
// CRL, if there is one. reasons is the mask of revocation reasons that these CRLs cover.
func (r *revocationChecker) distributionPointStatus(
	address string, point distributionPoint, c, issuer *x509.Certificate,
) (s revocationStatus, reasons int, _ error) {
	complete, err := r.loadCRL(address, "", issuer)
	if err != nil || complete.crl == nil {
		return complete.status(c), 0, err
	}

	deltas, unreadable := distributionPoints(c, oidFreshestCRL)
	deltas = append(deltas, complete.deltas...)
	var delta fetchedCRL
	for _, deltaURL := range distributionPointURLs(deltas...) {
		next, err := r.loadCRL(deltaURL, "", issuer)
		if err != nil {
			return s, 0, err
		}
		if delta.crl == nil || next.err == nil {
			delta = next
		}
		if next.err == nil {
			break
		}
	}

	if delta.err == nil && delta.crl != nil && delta.base != nil && delta.base.Cmp(complete.number) > 0 {
		// The delta CRL extends a newer complete CRL than the cached one, so download the complete CRL
		// again.
		complete, err = r.loadCRL(address, delta.base.String(), issuer)
		if err != nil || complete.crl == nil {
			return complete.status(c), 0, err
		}
	}

	s = complete.status(c)
	s.err = cmp.Or(s.err, unreadable, complete.checkScope(c, point))
	if complete.base != nil {
		s.err = errors.New("the distribution point serves a delta CRL instead of a complete one")
	}
	reasons = reasonMask(point.Reasons) & reasonMask(complete.scope.Reasons)

	if len(deltas) == 0 {
		return s, reasons, nil
	}
	if delta.crl != nil {
		delta.err = cmp.Or(delta.err, delta.checkScope(c, append(deltas, point)...))
		reasons &= reasonMask(delta.scope.Reasons)
	}
	return applyDeltaCRL(s, complete.crl, delta, c), reasons, nil
}

// applyDeltaCRL updates s, the status from the complete CRL, with a delta CRL (RFC 5280, section
// 5.2.4).
func applyDeltaCRL(s revocationStatus, complete *crl, delta fetchedCRL, c *x509.Certificate) revocationStatus {
	d := delta.status(c)
	switch {
	case d.revoked && (!s.revoked || s.onHold):
		return d
	case d.err != nil: // reported below
	case delta.crl == nil:
		d.err = errors.New("its distribution point has no URL")
	case delta.base == nil || delta.base.Cmp(complete.number) > 0:
		d.err = errors.New("it does not extend the complete CRL")
	case delta.number.Cmp(complete.number) > 0:
		s.asOf = d.asOf
		if s.onHold && delta.entries[c.SerialNumber.String()] == ocsp.RemoveFromCRL {
			s.revoked = false
			s.onHold = false
		}
	}

	if d.err != nil {
		s.err = fmt.Errorf("delta CRL: %w", d.err)
	}
	s.expires = earlier(s.expires, d.expires)
	return s
}

func (f fetchedCRL) status(c *x509.Certificate) revocationStatus {
	s := revocationStatus{err: f.err, expires: f.expires}
	if f.crl != nil {
		reason, listed := f.entries[c.SerialNumber.String()]
		s.revoked = listed && reason != ocsp.RemoveFromCRL
		s.onHold = reason == ocsp.CertificateHold
		s.asOf = f.thisUpdate
		s.unverified = f.signatureErr != nil
	}
	return s
}

// loadCRL returns the cached or downloaded CRL at an address. version is part of the cache key, so a
// new value forces a download.
func (r *revocationChecker) loadCRL(address, version string, issuer *x509.Certificate) (fetchedCRL, error) {
	return r.crls.FindUntil(r.crls.Key(address, version, issuerKey(issuer)), func() (fetchedCRL, time.Time, error) {
		var f fetchedCRL
		body, err := r.sources.download(address, nil, maxCRLBytes)
		f.err = err

		if err == nil {
			if f.crl, err = parseCRL(body, issuer); err != nil {
				f.err = fmt.Errorf("invalid CRL: %w", err)
			} else if f.signatureErr != nil {
				f.err = fmt.Errorf("invalid CRL signature: %w", f.signatureErr)
			}
		}

		f.crl = r.known.newestCRL(address, issuer, f.crl)
		if f.err == nil {
			expires, stale := checkFreshness(f.thisUpdate, f.nextUpdate)
			f.expires = expires
			f.err = cmp.Or(f.unusableErr, stale)
		}
		f.expires = r.cacheExpiry(address, f.expires, f.err)
		return f, r.refreshTime(f.expires), nil
	})
}
