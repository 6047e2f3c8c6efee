package openidconnect_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
)

// sending returns a copy of the gateway that sends a claim in X-Claim.
func (g *gateway) sending(claim string) *gateway {
	config := `{"add":{"headers":["X-Claim:$(access_token.claims['` + claim + `'])"]}}`
	next := *g
	next.chain = append(slices.Clone(g.chain), pdktest.Build(g.provider.t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: config}))
	return &next
}

func TestSessionKeepsNamedClaims(t *testing.T) {
	for _, isOpaque := range []bool{false, true} {
		for claim, want := range map[string]string{"team": "from-id", "tier": "from-access", "absent": ""} {
			p := newProvider(t)
			p.opaque = isOpaque
			p.idClaims = object{"team": "from-id", "pad": randomBase64(3000)}
			p.accessClaims = object{"tier": "from-access"}
			before := p.gateway(noTokenHeader).withCookies(cookieJar{})
			before.login(200, home)

			after := before.sending(claim)
			assertContains(t, after.withCookies(maps.Clone(after.jar)).expect(401, fetch).Exchange.Ending.Reason, "has dropped")
			assertEqual(t, after.login(200, asPage(home)).Upstream.Get("X-Claim"), want)

			p.advanceClock(300)
			assertEqual(t, after.expect(200, home).Upstream.Get("X-Claim"), want)
			assertEqual(t, p.plane.Writes(), 0)
		}
	}
}

func TestWholeSessionHasEveryClaim(t *testing.T) {
	p := newProvider(t)
	p.idClaims = object{"team": "a"}
	g := p.gateway(noTokenHeader).withCookies(cookieJar{})
	g.login(200, home)
	assertEqual(t, g.sending("team").expect(200, home).Upstream.Get("X-Claim"), "a")
}

// Otherwise the page would start one login after another.
func TestCallbackKeepsClaimsThatItDoesNotKnow(t *testing.T) {
	for _, claim := range []string{"team", pdk.AllClaims} {
		p := newProvider(t)
		p.idClaims = object{"team": "a"}
		p.padTokens()
		callback := p.gateway(noTokenHeader + withCallback).withCookies(cookieJar{})
		page := callback.sending(claim)

		callback.expect(302, asPage(p.approve(page.expect(302, asPage(home)))))
		claims := page.expect(200, asPage(home)).Exchange.Claims()
		assertEqual(t, claims.Get("team").Str, "a")
	}
}

func TestUnverifiedTokenHasNoClaims(t *testing.T) {
	p := newProvider(t)
	for verify, want := range map[string]string{"true": "gold", "false": ""} {
		g := p.gateway(`"auth_methods":["bearer"],"verify_signature":` + verify).sending("tier")
		assertEqual(t, g.expect(200, bearer(p.token(object{"tier": "gold"}))).Upstream.Get("X-Claim"), want)
	}
}
