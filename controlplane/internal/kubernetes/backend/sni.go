package backend

import (
	"crypto/sha256"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/pemdata"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// chainDigests holds the digest of a certificate chain by the ID of its entity, while its Secret is valid.
var chainDigests graph.Fact[string, string]

var publishChainDigest = graph.NewFunc("certificate-digest", nil, func(v *graph.View, name graph.Name) struct{} {
	id, err := Certificate(v, name)
	secret := kinds.Secret.Get(v, name.Namespace, name.Name)
	if err != nil || secret == nil {
		return struct{}{}
	}
	cert := string(secret.Data[corev1.TLSCertKey])
	if checkKeyPair(cert, string(secret.Data[corev1.TLSPrivateKeyKey])) != nil {
		return struct{}{}
	}
	chain, _ := pemdata.ParseCertificates(cert) // checkKeyPair has parsed it
	digest := sha256.New()
	for _, c := range chain {
		digest.Write(c.Raw)
	}
	chainDigests.Publish(v, id, string(digest.Sum(nil)))
	return struct{}{}
})

// ServerCertificate is Certificate for a certificate that SameCertificate or AddSNI will compare with others.
func ServerCertificate(v *graph.View, secret graph.Name) (id string, err error) {
	publishChainDigest.Call(v, secret)
	return Certificate(v, secret)
}

// SameCertificate reports whether two results of ServerCertificate are one certificate, or copies of it.
func SameCertificate(v *graph.View, a, b string) bool {
	if a == b {
		return true
	}
	for digest := range chainDigests.Values(v, a) {
		return chainDigests.Values(v, b)[digest] > 0
	}
	return false
}

// sniOffer is a unit's certificate for a server name.
type sniOffer struct{ unit, certificate string }

var sniOffers graph.Fact[string, sniOffer]

// SNI returns the entity that gives a server name a certificate.
func SNI(name, certificate string) graph.Entity {
	return graph.Entity{Kind: "snis", Fields: schema.Object{"name": name, "certificate": graph.Reference(certificate)}}
}

// AddSNI adds the result of SNI. Of the units that have the same certificate for a name, only the last by name
// does, so an Ingress goes before a Gateway. With different ones, the catalog rejects all but the first to arrive.
// A rejected unit must not call it, because the others would rely on an entity that does not exist.
func AddSNI(v *graph.View, name, certificate string) {
	sniOffers.Publish(v, name, sniOffer{v.UnitName(), certificate})
	isServed := false
	for other := range sniOffers.Values(v, name) {
		if other.unit > v.UnitName() && SameCertificate(v, certificate, other.certificate) {
			isServed = true
		}
	}
	if !isServed {
		v.Add("", SNI(name, certificate))
	}
}
