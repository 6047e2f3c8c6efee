package identity

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
)

// Issued holds a node's new certificate and the CA certificate, both in DER.
type Issued struct {
	NodeID                 string
	Certificate, Authority []byte
	// Life is the certificate's remaining lifetime.
	Life    time.Duration
	Expires time.Time
}

// JoinRequest is a node's request to join. All fields are untrusted.
type JoinRequest struct {
	TokenID, Secret, NodeID, Hostname string
	// Request is the PKCS #10 certificate signing request, in DER.
	Request []byte
}

const (
	maxRequestSize    = 16 << 10
	maxHostnameLength = 256
)

// Authenticate checks a token without modifying it. An unknown ID takes as long to check as a wrong
// secret, to prevent timing attacks. A token that is expired or used up is returned along with the
// error.
func (a *Authority) Authenticate(id, secret string) (*Token, error) {
	record := a.Token(id)
	sum := digest(secret[:min(len(secret), maxCommentLength)])
	if record == nil {
		_ = dummyToken.matches(sum)
		return nil, ErrTokenUnknown
	}
	if !record.matches(sum) {
		return nil, ErrTokenUnknown
	}
	switch record.State(a.o.Now()) {
	case Expired:
		return record, ErrTokenExpired
	case UsedUp:
		return record, ErrTokenUsed
	case Good:
	}
	return record, nil
}

// Join issues a node's first certificate of a new epoch. A node that missed the response may retry with
// the same key, which does not count as another use of the token.
func (a *Authority) Join(ctx context.Context, r JoinRequest) (*Issued, error) {
	record, tokenErr := a.Authenticate(r.TokenID, r.Secret)
	if record == nil || errors.Is(tokenErr, ErrTokenExpired) {
		return nil, tokenErr
	}
	if !uuids.IsValid(r.NodeID) {
		return nil, fmt.Errorf("%w: the node id is not a UUID", ErrRequest)
	}

	key, err := parseCSRKey(r.Request)
	if err != nil {
		return nil, err
	}
	keyHash, err := fingerprint(key)
	if err != nil {
		return nil, err
	}

	now := a.o.Now()
	var issued *Issued
	err = a.update(ctx, a.o.Store, "node "+r.NodeID+" joins with token "+record.ID, func(tx store.WriteTx) error {
		token, err := getRecord[Token](tx, KindTokens, record.ID)
		if err != nil {
			return err
		}
		node, err := getRecord[Node](tx, KindNodes, r.NodeID)
		if err != nil {
			return err
		}

		if token == nil {
			return ErrTokenUnknown
		}
		if node == nil {
			node = &Node{}
		}
		if node.RevokedAt != 0 {
			return ErrRevoked
		}

		isRetry := node.ForgottenAt == 0 && node.TokenID == token.ID && node.Key == keyHash
		next := &Node{
			ID:        r.NodeID,
			Epoch:     node.Epoch,
			Hostname:  r.Hostname[:min(len(r.Hostname), maxHostnameLength)],
			TokenID:   token.ID,
			Key:       keyHash,
			JoinedAt:  now.Unix(),
			ExpiresAt: now.Add(a.o.Life).Unix(),
		}
		if !isRetry {
			// Another node may have used up the token in the meantime.
			switch token.State(now) {
			case Expired:
				return ErrTokenExpired
			case UsedUp:
				return ErrTokenUsed
			case Good:
			}
			next.Epoch++
			used := *token
			used.Used++
			if err := putRecord(tx, KindTokens, used.ID, &used); err != nil {
				return err
			}
		}

		if issued, err = a.issueCertificate(r.NodeID, next.Epoch, key, now); err != nil {
			return err
		}
		return putRecord(tx, KindNodes, next.ID, next)
	})
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}

	a.log.Info("node joined", "node_id", r.NodeID, "hostname", r.Hostname, "with", record.ID, "expires", issued.Expires.UTC().Format(time.RFC3339))
	return issued, nil
}

// minRenewInterval is the minimum time between two renewals by one node.
const minRenewInterval = time.Second

// Renew issues the holder of a certificate a new one of the same epoch.
func (a *Authority) Renew(ctx context.Context, presented *x509.Certificate, request []byte) (*Issued, error) {
	if presented == nil {
		return nil, ErrNoCertificate
	}

	now := a.o.Now()
	var id string
	var epoch uint64
	err := a.o.Store.ViewCached(func(tx store.Tx) (err error) { id, epoch, err = a.verifyNode(tx, presented); return err })
	if err != nil {
		return nil, err
	}
	if now.After(presented.NotAfter.Add(a.o.Grace)) {
		return nil, fmt.Errorf("%w at %s, more than %v ago", ErrExpired, presented.NotAfter.UTC().Format(time.RFC3339), a.o.Grace)
	}
	if err := a.checkRenewRate(id, now); err != nil {
		return nil, err
	}

	key, err := parseCSRKey(request)
	if err != nil {
		return nil, err
	}

	var issued *Issued
	err = a.update(ctx, a.o.Unaudited, "node "+id+" renews", func(tx store.WriteTx) error {
		// The node may have been revoked in the meantime.
		if _, _, err := a.verifyNode(tx, presented); err != nil {
			return err
		}

		record, err := getRecord[Node](tx, KindNodes, id)
		if err != nil {
			return err
		}
		if issued, err = a.issueCertificate(id, epoch, key, now); err != nil {
			return err
		}

		next := Node{ID: id, JoinedAt: now.Unix()} // the node may have no record; see the package comment
		if record != nil {
			next = *record
		}
		next.Epoch = epoch
		next.ExpiresAt = issued.Expires.Unix()
		return putRecord(tx, KindNodes, id, &next)
	})
	if err != nil {
		return nil, fmt.Errorf("renew: %w", err)
	}

	a.log.Debug("node renewed its certificate", "node_id", id, "expires", issued.Expires.UTC().Format(time.RFC3339))
	return issued, nil
}

func (a *Authority) checkRenewRate(id string, now time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last, ok := a.renewed[id]; ok && now.Sub(last).Abs() < min(minRenewInterval, a.o.Life/8) {
		return ErrTooSoon
	}
	a.renewed[id] = now
	return nil
}

func (a *Authority) issueCertificate(id string, epoch uint64, key crypto.PublicKey, now time.Time) (*Issued, error) {
	cert, err := a.ca.signNode(id, epoch, key, now, a.o.Life)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	return &Issued{NodeID: id, Certificate: cert, Authority: a.ca.cert.Raw, Life: a.o.Life, Expires: now.Add(a.o.Life).Truncate(time.Second)}, nil
}

// verifyNode returns the node ID and epoch of a certificate that the CA signed and that is neither
// revoked nor replaced. It ignores the validity period.
func (a *Authority) verifyNode(tx store.Tx, presented *x509.Certificate) (id string, epoch uint64, err error) {
	id, epoch, ok := clustertls.NodeOf(presented)
	if !ok || !a.ca.issuedClientCert(presented) {
		return "", 0, ErrNoCertificate
	}
	switch record, err := getRecord[Node](tx, KindNodes, id); {
	case err != nil:
		return "", 0, err
	case record == nil:
		// A node without a record is accepted; see the package comment.
	case record.RevokedAt != 0:
		return "", 0, ErrRevoked
	case epoch < record.Epoch:
		return "", 0, ErrReplaced
	}
	return id, epoch, nil
}

// parseCSRKey verifies a certificate signing request and returns its public key.
func parseCSRKey(request []byte) (crypto.PublicKey, error) {
	if len(request) > maxRequestSize {
		return nil, fmt.Errorf("%w: larger than %d bytes", ErrRequest, maxRequestSize)
	}

	r, err := x509.ParseCertificateRequest(request)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}

	switch key := r.PublicKey.(type) {
	case *ecdsa.PublicKey:
		if key.Curve != elliptic.P256() && key.Curve != elliptic.P384() {
			return nil, fmt.Errorf("%w: unsupported curve %s", ErrRequest, key.Curve.Params().Name)
		}
	case ed25519.PublicKey:
	default:
		return nil, fmt.Errorf("%w: expected an EC or Ed25519 key", ErrRequest)
	}

	if err := r.CheckSignature(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return r.PublicKey, nil
}

func fingerprint(key crypto.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return digest(string(der)), nil
}
