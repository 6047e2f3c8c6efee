package tlssource

import (
	"crypto/x509"
	"testing"

	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

func TestSystemCAsAreAddedExceptForTheCluster(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	caFile, _ := ca.Files(t)
	cert, key := tlstest.Issue(t, tlstest.Options{Name: "node", Issuer: ca}).Files(t)
	withSystem, err := x509.SystemCertPool()
	check(t, err)
	withSystem.AddCert(ca.Leaf)

	for value, wantCluster := range map[string]*x509.CertPool{caFile: ca.Pool(), "system," + caFile: withSystem} {
		set := newSet(t, "--lua_ssl_trusted_certificate", value, "--cluster_mtls=pki", "--cluster_cert", cert, "--cluster_cert_key", key)
		roots, err := set.FollowTrustedRoots("plugins")
		check(t, err)
		if !roots().Equal(withSystem) {
			t.Errorf("%s: the CAs of plugins are not the system's and the listed one", value)
		}

		var id *clustertls.Identity
		check(t, set.Follow("cluster_cert", func(f *Files) (err error) {
			id, err = f.ClusterIdentity(false)
			return err
		}))
		if !id.Authorities.Equal(wantCluster) {
			t.Errorf("%s: the cluster trusts other CAs than those listed", value)
		}
	}
}
