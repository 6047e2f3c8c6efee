// Package pemdata parses certificates and private keys from PEM text.
package pemdata

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/x509compat"
)

// Bytes returns PEM text for the standard library, which skips a block that follows a byte order mark.
// Windows tools write that mark, so a chain of concatenated files can have several.
func Bytes[T string | []byte](text T) []byte {
	return bytes.ReplaceAll([]byte(text), []byte("\ufeff-----BEGIN "), []byte("-----BEGIN "))
}

// ParseCertificates reads the certificates of a PEM text, the leaf first.
func ParseCertificates(text string) ([]*x509.Certificate, error) {
	var out []*x509.Certificate
	for rest := Bytes(text); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" && block.Type != "X509 CERTIFICATE" && block.Type != "TRUSTED CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("parse certificate: %w", err)
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, errors.New("no certificate in PEM form found")
	}
	return out, nil
}

// ParseKey reads the first private key of a PEM text.
func ParseKey(text string) (crypto.Signer, error) {
	for rest := Bytes(text); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return nil, errors.New("no private key in PEM form found")
		}
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue
		}
		return parseKey(block.Bytes)
	}
}

func parseKey(der []byte) (crypto.Signer, error) {
	if k, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return k, nil
	}
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		return k, nil
	}
	k, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("parse private key: %w", err)
	}
	signer, ok := k.(crypto.Signer)
	if !ok {
		return nil, errors.New("private key cannot sign")
	}
	if err := x509compat.CheckKey(signer.Public()); err != nil {
		return nil, err
	}
	return signer, nil
}

// KeyMatches reports whether a private key belongs to a certificate.
func KeyMatches(c *x509.Certificate, key crypto.Signer) bool {
	a, err := x509.MarshalPKIXPublicKey(c.PublicKey)
	if err != nil {
		return false
	}
	b, err := x509.MarshalPKIXPublicKey(key.Public())
	return err == nil && bytes.Equal(a, b)
}
