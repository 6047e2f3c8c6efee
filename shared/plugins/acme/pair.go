package acme

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/shared/pemdata"
)

// pair is a certificate with those that lead to its root, and its key, in PEM.
type pair struct {
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// readPair decodes what is stored for a host.
func readPair(text string) (*pair, error) {
	p := new(pair)
	if err := json.Unmarshal([]byte(text), p); err != nil {
		return nil, errors.New("decode the stored certificate: not a JSON object") // the error may quote a key
	}
	if p.Cert == "" || p.Key == "" {
		return nil, errors.New("the stored certificate or its key is missing")
	}
	return p, nil
}

// parsePair reads what is stored for a host to be served.
func parsePair(text string) (*tls.Certificate, error) {
	p, err := readPair(text)
	if err != nil {
		return nil, err
	}
	c, err := tls.X509KeyPair([]byte(p.Cert), []byte(p.Key))
	return &c, err
}

// leaf is the certificate itself.
func (p *pair) leaf() (*x509.Certificate, error) {
	list, err := pemdata.ParseCertificates(p.Cert)
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// newKey makes the key of a certificate.
func (c *config) newKey() (crypto.Signer, error) {
	if c.CertType == "ecc" {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	return rsa.GenerateKey(rand.Reader, int(c.RSAKeySize))
}

func keyPEM(key crypto.Signer) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", fmt.Errorf("encode private key: %w", err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), nil
}

func chainPEM(chain [][]byte) string {
	var out []byte
	for _, der := range chain {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return string(out)
}
