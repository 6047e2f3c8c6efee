package plan

import (
	"crypto/x509"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// anyServerName is the key of certificate requests that apply to every handshake.
const anyServerName = "*"

// ClientCertificateRequest reports whether a handshake for a server name must request a client
// certificate, and which CAs it names. The pool may be empty.
func (p *Plan) ClientCertificateRequest(serverName string) (*x509.CertPool, bool) {
	if len(p.certificateRequests) == 0 {
		return nil, false
	}
	cas, ok := p.certificateRequests[strings.ToLower(serverName)]
	if dot := strings.IndexByte(serverName, '.'); !ok && dot >= 0 {
		cas, ok = p.certificateRequests[strings.ToLower(serverName[dot:])]
	}
	if !ok {
		cas, ok = p.certificateRequests[anyServerName]
	}
	return cas, ok
}

// buildCertificateRequests maps server names to the CAs of the plugins that need client
// certificates. Routing happens after the handshake, so a route without exact SNIs makes every
// handshake request a certificate.
func (n *buildState) buildCertificateRequests(p *Plan) {
	var changed bool
	p.certificatePlugins, changed = n.updatedSubset(p, p.certificatePlugins, func(i *Instance) bool { return i.Phases.ClientCertificate != nil })
	namesChanged := n.changes["routes"] != nil || n.changes["route_backends"] != nil || n.changes["ca_certificates"] != nil
	outdated := namesChanged && p.certificatePlugins.Len() > 0
	if !changed && !outdated {
		return
	}

	ids := map[string][]string{}
	for _, i := range p.certificatePlugins.All {
		for _, name := range serverNamesOf(p, i.Entity) {
			ids[name] = append(ids[name], i.Phases.ClientCertificate.CAs...)
		}
	}

	p.certificateRequests = make(map[string]*x509.CertPool, len(ids))
	pools := map[string]*x509.CertPool{} // names with the same CAs share a pool
	for name, own := range ids {
		all := slices.Concat(own, ids[anyServerName])
		slices.Sort(all)
		all = slices.Compact(all)
		key := strings.Join(all, ",")
		if pools[key] == nil {
			pools[key] = x509.NewCertPool()
			for _, id := range all {
				if ca := getEntity[entity.CACertificate](p, "ca_certificates", id); ca != nil {
					pools[key].AppendCertsFromPEM(pemdata.Bytes(ca.Cert))
				}
			}
		}
		p.certificateRequests[name] = pools[key]
	}
}

// hostsOfExpression returns the hosts that an expression can match, with ".test" for *.test.
func hostsOfExpression(source string) (hosts []string) {
	program, err := expression.Compile(source, expression.SetOf([]string{"https"}))
	if err != nil {
		return []string{anyServerName}
	}
	for _, anchor := range program.Anchors() {
		if anchor.Kind != expression.ExactHost && anchor.Kind != expression.HostSuffix {
			return []string{anyServerName}
		}
		hosts = append(hosts, anchor.Host)
	}
	return hosts
}

// serverNamesOf returns the SNIs of the routes that a plugin applies to.
func serverNamesOf(p *Plan, e *entity.Plugin) (names []string) {
	var routes []*entity.Route
	switch {
	case e.Route != nil:
		if r := getEntity[entity.Route](p, "routes", e.Route.ID); r != nil {
			routes = append(routes, r)
		}
	case e.Service != nil:
		routes = p.routesOfService(e.Service.ID)
	default:
		return []string{anyServerName}
	}

	hostIsServerName := p.registry.bundled.Declared(e.Name).Traits.HostIsServerName
	for _, r := range routes {
		if hostIsServerName && r.Expression != "" {
			names = append(names, hostsOfExpression(r.Expression)...)
			continue
		}
		if len(r.SNIs) == 0 || slices.ContainsFunc(r.SNIs, func(name string) bool { return strings.Contains(name, "*") }) {
			return []string{anyServerName}
		}
		for _, name := range r.SNIs {
			names = append(names, strings.ToLower(strings.TrimSuffix(name, ".")))
		}
	}

	return names
}
