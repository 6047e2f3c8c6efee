package problems

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	earlyClaimsFinding = finding{falseCondition, "in its condition, access_token.claims is read before any plugin can have verified a token"}
	lateClaimsFinding  = finding{falseCondition, "it reads access_token.claims, but runs before every plugin that verifies a token"}
	noClaimsFinding    = finding{falseCondition, "it reads access_token.claims, but no other plugin verifies a token where it applies"}
)

const orderAfterToken = "Run it after the plugin that verifies the token, with the field ordering."

// refuseEarlyClaims refuses a condition on claims if the entity alone shows that it is evaluated before there are any.
func (s *summary) refuseEarlyClaims(o schema.Object, plugins *pluginset.Set) {
	p := plugins.ByName(schema.GetString(o, "name"))
	after, _ := schema.Get(o, "ordering.after."+entity.OrderedPhase).([]any)
	if p == nil || len(after) > 0 || !condition.ReadsClaims(schema.GetString(o, "condition")) {
		return
	}

	verifiesEarlier := func(other *pdk.Plugin) bool { return other.Traits.VerifiesTokens && pluginset.ByPriority(other, p) < 0 }
	if p.Traits.VerifiesTokens || !slices.ContainsFunc(plugins.Bundled().Ordered(), verifiesEarlier) {
		s.refuse("condition", earlyClaimsFinding, orderAfterToken)
	}
}

// inspectClaims notes whether a plugin's condition or templates read claims. It runs after inspectPlugin.
func (s *summary) inspectClaims(o schema.Object) {
	s.readsClaims = condition.ReadsClaims(schema.GetString(o, "condition"))
	if of := s.config.Plugin.Schema; of != nil {
		config := of.Field("config")
		s.readsClaims = s.readsClaims || (config != nil && config.ReadsClaims != nil && config.ReadsClaims(o["config"]))
	}

	if s.readsClaims {
		s.setFix(lateClaimsFinding, orderAfterToken)
		s.setFix(noClaimsFinding, "Add a plugin such as jwt or openid-connect.")
	}
}

// absentClaims reports a plugin that reads claims before another can have verified them.
func (x *index) absentClaims(s *summary) []finding {
	if !s.readsClaims {
		return nil
	}

	verifiesTokens := func(other *summary) bool { return other != s && other.config.Plugin.Traits.VerifiesTokens }
	switch x.loginInScope(s, *s.config, verifiesTokens) {
	case earlyLogin, loginBetweenVisits:
		return nil
	case lateLogin:
		return []finding{lateClaimsFinding}
	}
	return []finding{noClaimsFinding}
}
