package plan

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// CountHandshake counts a ClientHello, if a recent write has changed the certificate of its server name.
func (f *Former) CountHandshake(name string) { f.countName(name, lossCount{handshakes: 1}) }

// CountTLSFailure is like CountHandshake for a connection that ended before its first request.
func (f *Former) CountTLSFailure(name string) { f.countName(name, lossCount{requests: 1}) }

func (f *Former) countName(name string, count lossCount) {
	index := f.index.Load()
	if index == nil || index.names.Len() == 0 {
		return
	}

	name = strings.ToLower(strings.TrimSuffix(name, "."))
	found, ok := index.names.Get(name)
	if i := strings.IndexByte(name, '.'); !ok && i > 0 {
		found, ok = index.names.Get("*" + name[i:])
	}
	if ok {
		found.add(count)
	}
}

// rememberNames adds the server names whose clients may no longer accept their certificate.
func (n *buildState) rememberNames(p *Plan, e *formerEdit) {
	for id := range n.replacedIDs("snis") {
		if sni := getEntity[entity.SNI](n.old, "snis", id); sni != nil {
			n.rememberSNI(p, e, sni)
		}
	}

	for _, c := range n.changes["certificates"] {
		old := n.old.leafOf(c.id)
		if n.full || old == nil || isRenewal(old, p.leafOf(c.id)) {
			continue
		}
		for _, sni := range entitiesReferringTo[entity.SNI](n.old, "snis", "certificate", c.id) {
			n.rememberSNI(p, e, sni)
		}
	}

	if !n.portsBuilt {
		return
	}
	for number, port := range n.old.ports {
		for _, l := range port.listeners {
			n.rememberListener(p, e, l, p.Port(number).Listener(l.Entity.Hostname))
		}
	}
}

func (n *buildState) rememberSNI(p *Plan, e *formerEdit, sni *entity.SNI) {
	name := strings.ToLower(sni.Name)
	id := n.old.certificateOfName(name)
	old := n.old.leafOf(id)
	if old == nil {
		return
	}
	if now := p.Certificate(&tls.ClientHelloInfo{ServerName: name}); now != nil && isRenewal(old, now.Leaf) {
		return
	}

	names := []string{name}
	if strings.HasSuffix(name, "*") { // a client that verifies has used one of the certificate's names
		names = old.DNSNames
	}
	n.addFormerNames(e, id, names)
}

// rememberListener compares a listener with the one that has taken its place, which may be nil.
func (n *buildState) rememberListener(p *Plan, e *formerEdit, old, now *Listener) {
	for _, id := range old.Entity.Certificates {
		leaf := n.old.leafOf(id)
		if leaf == nil {
			continue
		}

		renews := func(other string) bool { return isRenewal(leaf, p.leafOf(other)) }
		if now == nil || now.Policy != old.Policy || !slices.ContainsFunc(now.Entity.Certificates, renews) {
			n.addFormerNames(e, id, leaf.DNSNames)
		}
	}
}

func (n *buildState) addFormerNames(e *formerEdit, certificate string, names []string) {
	for _, name := range names {
		m := &matcher{origin: n.originOf("certificates", certificate), size: 1}
		m.origin.Certificate = strings.Clone(certificate)
		m.origin.Name = strings.Clone(strings.ToLower(name))

		// Failures that have already begun belong to the earlier write.
		earlier, ok := e.names.Get(m.origin.Name)
		if ok && earlier.loss(time.Now()).isFailing() {
			continue
		}
		if ok {
			e.remove(earlier)
		}
		e.add(m)
	}
}

// leafOf returns the certificate that a certificates entity offers first, or nil.
func (p *Plan) leafOf(id string) *x509.Certificate {
	if pairs, ok := p.keyPairs.Get(id); ok {
		return pairs.server[0].Leaf
	}
	return nil
}

// isRenewal reports whether a client that accepts old also accepts next, which may be nil.
func isRenewal(old, next *x509.Certificate) bool {
	if next == nil {
		return false
	}
	if old.Equal(next) {
		return true
	}

	now := time.Now()
	isCurrent := now.After(next.NotBefore) && now.Before(next.NotAfter)
	isSelfSigned := bytes.Equal(next.RawIssuer, next.RawSubject)
	hasSameIssuer := bytes.Equal(old.RawIssuer, next.RawIssuer) && bytes.Equal(old.AuthorityKeyId, next.AuthorityKeyId)
	return isCurrent && hasSameIssuer && !isSelfSigned && len(without(old.DNSNames, next.DNSNames)) == 0
}
