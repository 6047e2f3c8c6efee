package peer

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issueCertificate makes a client certificate that expires after life, or a CA if ca is nil.
func issueCertificate(t *testing.T, ca *tls.Certificate, life time.Duration, uris ...*url.URL) *tls.Certificate {
	t.Helper()
	o := tlstest.Options{
		Name: uuid.New().String(), CA: ca == nil, NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().Add(life),
		Edit: func(c *x509.Certificate) {
			c.URIs = uris
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		},
	}
	if ca != nil {
		o.Issuer = &tlstest.Certificate{Leaf: ca.Leaf, Key: ca.PrivateKey.(crypto.Signer)}
	}
	return new(tlstest.Issue(t, o).TLS())
}

func sharedTrust(t *testing.T) Trust {
	return must(TrustOf(unchanging(&clustertls.Identity{Mode: clustertls.Shared, Certificate: *issueCertificate(t, nil, time.Hour)})))
}

// revision is a fake Source at the given revision. Its three entities are large enough to need several
// messages.
type revision uint64

func (r revision) StablePosition() (config.Position, error) {
	return config.Position{Lineage: "l", Revision: uint64(r)}, nil
}

func (r revision) Stable() (config.Update, error) {
	return config.Update{To: must(r.StablePosition()), Changes: slices.Repeat([]config.Change{{Body: make([]byte, batchSize/2)}}, 3)}, nil
}

// startPeer starts a peer that reads its revocation list from disk, and returns its address.
func startPeer(t *testing.T, id string, trust Trust, r revision, revoked ...*clusterv1.Revocation) string {
	t.Helper()
	o := Options{NodeID: id, Dir: t.TempDir(), Trust: trust}
	New(o).updateRevocationList(func(*revocationList) *revocationList {
		return &revocationList{Nodes: revoked, GraceMs: time.Hour.Milliseconds()}
	})
	l, done := must(net.Listen("tcp", "127.0.0.1:0")), make(chan error)
	go func() { done <- New(o).Serve(t.Context(), l, r) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func newClientNode(t *testing.T, id string, trust Trust, addresses ...string) *Node {
	return New(Options{
		NodeID: id, Dir: t.TempDir(), Trust: trust, Addresses: strings.Join(addresses, ","),
		LookupHost: func(_ context.Context, host string) ([]string, error) { return []string{host}, nil },
	})
}

func TestMembership(t *testing.T) {
	ca, otherCA := issueCertificate(t, nil, time.Hour), issueCertificate(t, nil, time.Hour)
	roots := x509.NewCertPool()
	roots.AddCert(ca.Leaf)
	roots.AddCert(otherCA.Leaf)

	pki := func(ca *tls.Certificate) Trust {
		return must(TrustOf(unchanging(&clustertls.Identity{Mode: clustertls.PKI, Certificate: *issueCertificate(t, ca, time.Hour), Authorities: roots})))
	}
	holding := func(c *tls.Certificate) Trust {
		return JoinedTrust(func() (*tls.Certificate, *x509.Certificate) { return c, ca.Leaf })
	}
	joined := func(id string, epoch uint64, life time.Duration) Trust {
		return holding(issueCertificate(t, ca, life, clustertls.NodeURI(id, epoch)))
	}

	self, good, revoked, rejoined := uuid.New().String(), uuid.New().String(), uuid.New().String(), uuid.New().String()
	list := []*clusterv1.Revocation{{NodeId: revoked, Revoked: true}, {NodeId: rejoined, MinEpoch: 2}}
	shared, member := sharedTrust(t), joined(self, 1, time.Hour)

	for name, c := range map[string]struct {
		member, other Trust
		id            string
		admitted      bool
	}{
		"shared":                 {shared, shared, good, true},
		"shared, revoked":        {shared, shared, revoked, false},
		"shared, no id":          {shared, shared, "", false},
		"shared, other cluster":  {shared, sharedTrust(t), good, false},
		"pki":                    {pki(ca), pki(ca), good, true},
		"pki, revoked":           {pki(ca), pki(ca), revoked, false},
		"pki, other issuer":      {pki(ca), pki(otherCA), good, false},
		"pki, expired":           {pki(ca), holding(issueCertificate(t, ca, -time.Minute)), good, false},
		"joined":                 {member, joined(good, 1, time.Hour), good, true},
		"joined, within grace":   {member, joined(good, 1, -time.Minute), good, true},
		"joined, past grace":     {member, joined(good, 1, -2*time.Hour), good, false},
		"joined, revoked":        {member, joined(revoked, 1, time.Hour), revoked, false},
		"joined, another's id":   {member, joined(revoked, 1, time.Hour), good, false},
		"joined, old epoch":      {member, joined(rejoined, 1, time.Hour), rejoined, false},
		"joined, current epoch":  {member, joined(rejoined, 2, time.Hour), rejoined, true},
		"joined, other cluster":  {member, holding(issueCertificate(t, otherCA, time.Hour, clustertls.NodeURI(good, 1))), good, false},
		"joined, no certificate": {member, holding(&tls.Certificate{}), good, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.other.verify = func(*x509.Certificate) error { return nil } // the other node trusts everyone, so only the member's checks are tested
			address, caller := startPeer(t, self, c.member, 1, list...), newClientNode(t, c.id, c.other)

			_, offerErr := caller.requestOffer(t.Context(), address)
			_, fetchErr := caller.download(t.Context(), &offer{address: address, leaf: must(c.member.ownCertificate()).Leaf})
			sourceErr := newClientNode(t, self, c.member, startPeer(t, c.id, c.other, 1, list...)).Fetch(t.Context(), func(config.Update) error { return nil })

			for role, err := range map[string]error{"caller of Offer": offerErr, "caller of Fetch": fetchErr, "source": sourceErr} {
				if (err == nil) != c.admitted {
					t.Errorf("as %s: got %v, want admitted = %v", role, err, c.admitted)
				}
			}
		})
	}
}

func TestFetchTriesNewestFirstAndSkipsRevokedPeers(t *testing.T) {
	trust, revoked := sharedTrust(t), uuid.New().String()
	n := newClientNode(t, uuid.New().String(), trust,
		startPeer(t, revoked, trust, 9),
		startPeer(t, uuid.New().String(), trust, 2),
		startPeer(t, uuid.New().String(), trust, 3),
		startPeer(t, uuid.New().String(), trust, 1, &clusterv1.Revocation{NodeId: revoked, Revoked: true}))
	var tried []uint64
	err := n.Fetch(t.Context(), func(u config.Update) error {
		if tried = append(tried, u.To.Revision); len(tried) == 1 || len(u.Changes) != 3 {
			return errors.New("wrong root")
		}
		return nil
	})
	if err != nil || !slices.Equal(tried, []uint64{3, 2}) {
		t.Errorf("tried %v: %v", tried, err)
	}
	if checkNotRevoked(must(readRevocationList(n.o.Dir)), must(trust.ownCertificate()).Leaf, revoked) == nil {
		t.Error("the new node has not inherited the revocation")
	}
}

func TestDamagedListRefusesAllPeers(t *testing.T) {
	for _, text := range []string{"", "{}", "null", `{"graceMs":"1","nodes":[`, `{"graceMs":"1","nodez":[]}`, "\x00\x00"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, listFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := (&service{node: New(Options{Dir: dir})}).authorize(t.Context(), uuid.New().String()); err == nil {
			t.Errorf("a peer is served with the list %q", text)
		}
	}
}

func unchanging(id *clustertls.Identity) func() (*clustertls.Identity, error) {
	return func() (*clustertls.Identity, error) { return id, nil }
}
