package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// serverName holds the ids of an SNI and of the certificate that it is served with. The names of two SNIs may differ
// only in case, and then the lower id wins.
type serverName struct{ sni, certificate string }

// certificateOfName returns the id of the certificate for a lower-case name, or "".
func (p *Plan) certificateOfName(name string) string {
	if list, ok := p.serverNames.Get(name); ok {
		return list[0].certificate
	}
	return ""
}

// buildServerNames maps the names of the affected SNIs to their certificates.
func (n *buildState) buildServerNames(p *Plan) {
	edit := n.from.serverNames.Edit()
	set := func(name string, entry serverName) {
		old, _ := edit.Get(name)
		list := slices.DeleteFunc(slices.Clone(old), func(s serverName) bool { return s.sni == entry.sni })
		if entry.certificate != "" {
			list = append(list, entry)
		}
		if len(list) == 0 {
			edit.Delete(name)
			return
		}

		slices.SortFunc(list, func(a, b serverName) int { return strings.Compare(a.sni, b.sni) })
		edit.Set(name, list)
	}

	for id := range n.affectedSNIs(p) {
		if old := getEntity[entity.SNI](n.from, "snis", id); old != nil {
			set(strings.ToLower(old.Name), serverName{sni: id})
		}
		if sni := getEntity[entity.SNI](p, "snis", id); sni != nil {
			set(strings.ToLower(sni.Name), serverName{id, n.certificateToServe(p, id, sni)})
		}
	}
	p.serverNames = edit.Done()
}

// affectedSNIs returns the ids of the SNIs that have changed or are held back, or whose certificate comes or goes.
func (n *buildState) affectedSNIs(p *Plan) map[string]struct{} {
	ids := map[string]struct{}{}
	for _, c := range n.changes["snis"] {
		ids[c.id] = struct{}{}
	}
	if n.full {
		return ids
	}

	for _, h := range n.from.holds.unbuilt.All {
		if h.Kind == "snis" {
			ids[h.ID] = struct{}{}
		}
	}

	for _, c := range n.changes["certificates"] {
		_, had := n.from.keyPairs.Get(c.id)
		_, has := p.keyPairs.Get(c.id)
		if had && !has { // the SNIs of a certificate that becomes usable were held back, and so are already in ids
			for _, sni := range entitiesReferringTo[entity.SNI](p, "snis", "certificate", c.id) {
				ids[sni.ID] = struct{}{}
			}
		}
	}
	return ids
}

// certificateToServe returns the id of an SNI's certificate. If that is unusable, it holds the SNI back, and returns
// the one that the name had, or "".
func (n *buildState) certificateToServe(p *Plan, id string, sni *entity.SNI) string {
	n.holds.unbuilt.Delete("snis/" + id)
	own := entity.RefID(sni.Certificate)
	if _, ok := p.keyPairs.Get(own); ok {
		return own
	}

	h := n.recordBuildFailure(p.heldEntity("snis", id, sni.Name, config.Omitted), &failure{field: "certificate", message: "no usable certificate " + own})
	previous := n.old.certificateOfName(strings.ToLower(sni.Name))
	if _, ok := p.keyPairs.Get(previous); !ok {
		return ""
	}

	h.Outcome = config.Previous
	return previous
}
