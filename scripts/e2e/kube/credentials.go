package kube

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const credentialLife = 30 * 24 * time.Hour

// writeCredentials writes the API server's certificate and the administrator's kubeconfig. It returns
// the path of the API server's token file.
func (c *Cluster) writeCredentials() (tokens string, err error) {
	certificate, key, err := generateCertificate()
	if err != nil {
		return "", err
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 32}}
	c.CertFile = filepath.Join(c.dir, "tls.crt")
	c.KeyFile = filepath.Join(c.dir, "tls.key")
	c.Kubeconfig = filepath.Join(c.dir, "kubeconfig")
	tokens = filepath.Join(c.dir, "tokens")

	return tokens, errors.Join(
		os.MkdirAll(c.dir, 0o700),
		os.WriteFile(c.CertFile, certificate, 0o600),
		os.WriteFile(c.KeyFile, key, 0o600),
		os.WriteFile(tokens, []byte(c.token+",admin,admin,system:masters\n"), 0o600),
		c.writeKubeconfig(c.Kubeconfig, c.token),
	)
}

func generateCertificate() (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "kube-apiserver"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.ParseIP(APIServerIP)},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(credentialLife),
	}
	if certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private); err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalECPrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key}), err
}

func (c *Cluster) writeKubeconfig(path, token string) error {
	return os.WriteFile(path, fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`, c.URL, c.CertFile, token), 0o600)
}

// ServiceAccountToken returns a token of an existing ServiceAccount.
func (c *Cluster) ServiceAccountToken(ctx context.Context, namespace, name string) (string, error) {
	var response struct{ Status struct{ Token string } }
	request := fmt.Sprintf(`{"spec": {"expirationSeconds": %d}}`, int(credentialLife.Seconds()))
	err := c.Do(ctx, http.MethodPost, "/api/v1/namespaces/"+namespace+"/serviceaccounts/"+name+"/token", request, &response)
	return response.Status.Token, err
}

// ServiceAccountKubeconfig writes a kubeconfig for an existing ServiceAccount, and returns its path.
func (c *Cluster) ServiceAccountKubeconfig(ctx context.Context, namespace, name string) (string, error) {
	token, err := c.ServiceAccountToken(ctx, namespace, name)
	if err != nil {
		return "", err
	}
	path := filepath.Join(c.dir, "kubeconfig-"+namespace+"."+name)
	return path, c.writeKubeconfig(path, token)
}
