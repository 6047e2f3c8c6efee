package mtlsauth

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/crypto/ocsp"
)

const maxCRLBytes = 32 << 20

// downloadedCRL is the result of downloading a CRL. After a failed download, crl is the last known CRL or
// nil.
type downloadedCRL struct {
	crl *crl
	// conditions are the request headers that ask for the CRL only if it has changed. They may be nil.
	conditions http.Header
}

// fetchedCRL is a CRL from the cache. The other fields are those of its entry.
type fetchedCRL struct {
	*crl
	err         error
	expires     time.Time
	unconfirmed bool
}

// crlStatus returns the revocation status of c from its CRLs (RFC 5280, section 6.3.3). The certificate
// is good if no CRL lists it and the current CRLs together cover all revocation reasons.
func (l lookup) crlStatus(c, issuer *x509.Certificate) revocationStatus {
	points, err := distributionPoints(c, oidCRLDistributionPoints)
	total := revocationStatus{expires: c.NotAfter, asOf: time.Now(), err: err}
	var covered, confirmed int // masks of reasons
	for _, point := range points {
		for _, address := range distributionPointURLs(point) {
			s, reasons := l.distributionPointStatus(address, point, c, issuer)
			if s.revoked {
				return s
			}

			total.expires = earlier(total.expires, s.expires)
			if s.err != nil {
				total.err = s.err
				continue
			}

			total.asOf = earlier(total.asOf, s.asOf)
			covered |= reasons
			if !s.unconfirmed {
				confirmed |= reasons
			}
			if confirmed == allReasons {
				total.err = nil
				return total
			}
			// While one server is down, another may have a newer CRL.
			l.optional = l.optional || covered == allReasons
		}
	}

	total.err = cmp.Or(total.err, errors.New("the certificate's CRLs do not cover all revocation reasons"))
	if covered == allReasons {
		total.err = nil
	}
	return total
}

// distributionPointStatus returns the status of c from the complete CRL at an address and its delta
// CRL, if there is one. reasons is the mask of revocation reasons that these CRLs cover.
func (l lookup) distributionPointStatus(address string, point distributionPoint, c, issuer *x509.Certificate) (s revocationStatus, reasons int) {
	complete := l.loadCRL(address, "", issuer)
	if complete.crl == nil {
		return complete.status(c), 0
	}

	deltas, unreadable := distributionPoints(c, oidFreshestCRL)
	deltas = append(deltas, complete.deltas...)
	delta := l.loadDeltaCRL(deltas, issuer)
	if delta.err == nil && delta.crl != nil && delta.base != nil && delta.base.Cmp(complete.number) > 0 {
		// The delta CRL extends a newer complete CRL than the cached one, so download the complete CRL
		// again.
		complete = l.loadCRL(address, delta.base.String(), issuer)
		if complete.crl == nil {
			return complete.status(c), 0
		}
	}

	s = complete.status(c)
	s.err = cmp.Or(s.err, unreadable, complete.checkScope(c, point))
	if complete.base != nil {
		s.err = errors.New("the distribution point serves a delta CRL instead of a complete one")
	}
	reasons = reasonMask(point.Reasons) & reasonMask(complete.scope.Reasons)

	if len(deltas) == 0 {
		return s, reasons
	}
	if delta.crl != nil {
		delta.err = cmp.Or(delta.err, delta.checkScope(c, append(deltas, point)...))
		reasons &= reasonMask(delta.scope.Reasons)
	}
	return applyDeltaCRL(s, complete.crl, delta, c), reasons
}

// loadDeltaCRL returns the first confirmed delta CRL at the distribution points, or else the best other one.
func (l lookup) loadDeltaCRL(points []distributionPoint, issuer *x509.Certificate) (delta fetchedCRL) {
	for _, address := range distributionPointURLs(points...) {
		next := l.loadCRL(address, "", issuer)
		if delta.crl == nil || next.err == nil {
			delta = next
		}
		if next.err == nil && !next.unconfirmed {
			break
		}
		l.optional = l.optional || next.err == nil
	}
	return delta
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
	s.unconfirmed = s.unconfirmed || d.unconfirmed
	return s
}

func (f fetchedCRL) status(c *x509.Certificate) revocationStatus {
	s := revocationStatus{err: f.err, expires: f.expires, unconfirmed: f.unconfirmed}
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
func (l lookup) loadCRL(address, version string, issuer *x509.Certificate) fetchedCRL {
	// Two certificates of one CA can differ in whether they allow it to sign CRLs.
	key := fmt.Sprintf("%s %d %s %s", issuerKey(issuer), issuer.KeyUsage, version, address)
	e := l.crls.get(l, key, address, func(ctx context.Context, last downloadedCRL) entry[downloadedCRL] {
		return l.fetchCRL(ctx, address, issuer, last)
	})
	return fetchedCRL{crl: e.value.crl, err: e.err, expires: e.expires, unconfirmed: e.unconfirmed}
}

// fetchCRL downloads a CRL, and returns the newest one that the node has seen at its address.
func (r *revocationChecker) fetchCRL(ctx context.Context, address string, issuer *x509.Certificate, last downloadedCRL) entry[downloadedCRL] {
	got, err := r.downloadCRL(ctx, address, issuer, last)
	newest := r.known.newestCRL(address, issuer, got.crl)
	e := entry[downloadedCRL]{value: downloadedCRL{crl: newest}, err: err}
	if err == nil {
		expires, stale := checkFreshness(newest.thisUpdate, newest.nextUpdate)
		e.expires = expires
		e.err = cmp.Or(newest.unusableErr, stale)
		e.definite = last.crl != nil && last.crl.olderThan(newest)
	}

	if e.err == nil && !got.crl.olderThan(newest) {
		e.value.conditions = got.conditions
	}
	e.expires = r.cacheExpiry(address, e.expires, e.err)
	return e
}

// downloadCRL returns the CRL at an address, which is last if the server says that it has not changed.
func (r *revocationChecker) downloadCRL(ctx context.Context, address string, issuer *x509.Certificate, last downloadedCRL) (downloadedCRL, error) {
	response, err := r.sources.download(ctx, address, nil, last.conditions, maxCRLBytes)
	if err != nil {
		return downloadedCRL{}, err
	}
	if response.Status == http.StatusNotModified {
		return last, nil
	}

	list, err := parseCRL(response.Body, issuer)
	if err != nil {
		return downloadedCRL{}, fmt.Errorf("invalid CRL: %w", err)
	}
	if list.signatureErr != nil {
		return downloadedCRL{crl: list}, fmt.Errorf("invalid CRL signature: %w", list.signatureErr)
	}
	return downloadedCRL{crl: list, conditions: conditionsFor(response.Header)}, nil
}

// conditionsFor returns the headers of a conditional GET for a response, or nil if it has no validator.
func conditionsFor(response http.Header) http.Header {
	if etag := response.Get("ETag"); etag != "" {
		return http.Header{"If-None-Match": {etag}}
	}

	// Last-Modified would hide a second change within the same second (RFC 9110, section 8.8.2.2).
	modified, err := http.ParseTime(response.Get("Last-Modified"))
	sent, _ := http.ParseTime(response.Get("Date"))
	if err != nil || !sent.After(modified) {
		return nil
	}
	return http.Header{"If-Modified-Since": {response.Get("Last-Modified")}}
}
