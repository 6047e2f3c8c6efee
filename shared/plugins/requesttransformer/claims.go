package requesttransformer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A backend trusts a value that comes from a claim, so the client's own must not get through in its place.

// namesFromClaims returns the names of the entries whose values read a claim.
func namesFromClaims(lists ...[]entry) (names []string) {
	for _, e := range slices.Concat(lists...) {
		if len(e.value.Claims()) > 0 {
			names = append(names, e.name)
		}
	}
	return names
}

// removeForgeries extends the lists of names to remove. An appended header may join those of earlier plugins, and the
// host drops the client's; see vouchedHeaders.
func (p *plugin) removeForgeries() {
	p.headers.remove = append(p.headers.remove, namesFromClaims(p.headers.add)...)
	p.query.remove = append(p.query.remove, namesFromClaims(p.query.add, p.query.append)...)
	p.body.remove = append(p.body.remove, namesFromClaims(p.body.add, p.body.append)...)
}

// refuseRenames rejects a rename that would put a client's value in the place of a claim.
func (p *plugin) refuseRenames(renames stepConfig) error {
	for _, part := range []struct {
		name    string
		edits   *edits
		renames []string
	}{{"headers", &p.headers, renames.Headers}, {"querystring", &p.query, renames.Querystring}, {"body", &p.body, renames.Body}} {
		fromClaims := namesFromClaims(part.edits.add, part.edits.append)
		for _, rename := range part.renames {
			_, to, _ := strings.Cut(rename, ":")
			to = strings.TrimSpace(to)
			if slices.ContainsFunc(fromClaims, func(name string) bool { return pdk.SameHeaderName(name, to) }) {
				return schema.Violate("config.rename."+part.name, fmt.Sprintf("%q would let a client set a value that comes from a claim", rename))
			}
		}
	}
	return nil
}

// vouchedHeaders returns pdk.Phases.Vouches.
func (p *plugin) vouchedHeaders() []string {
	names := namesFromClaims(p.headers.replace, p.headers.add, p.headers.append)
	return slices.DeleteFunc(names, func(name string) bool { return pdk.EqualFold(name, "host") })
}

// claims returns pdk.Phases.Claims.
func (p *plugin) claims() []string {
	names := slices.Clone(p.uri.Claims())
	for _, part := range []*edits{&p.headers, &p.query, &p.body} {
		for _, e := range slices.Concat(part.rename, part.replace, part.add, part.append) {
			names = append(names, e.value.Claims()...)
		}
	}
	return names
}
