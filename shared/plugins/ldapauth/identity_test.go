package ldapauth_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestSpellingsOfAUserShareAQuota(t *testing.T) {
	testkit.Integration(t)

	users := [][]string{
		{"few", "Few", "FEW", " few", "few  ", "\uff46ew"},
		{"fe w", "Fe   W", "fe\u00a0w"},
		{"f\u00e9w", "F\u00c9W", "fe\u0301w"},
		{"fin", "\ufb01n", "F\u0130N"},
	}
	server := ldaptest.Start(t)
	for _, spellings := range users {
		server.Add(spellings[0], ldaptest.BaseDN, "pw")
	}

	const optional = `"consumer_optional":true`
	for members, plugin := range map[string]*pdk.Plugin{
		`"cache_ttl":60`: ldapauth.Plugin,
		optional:         ldapauth.Advanced,
		optional + `,"bind_dn":"cn=jo,` + ldaptest.BaseDN + `","ldap_password":"` + ldaptest.Password + `"`: ldapauth.Advanced,
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: plugin, Config: configFor(server.Port, members)})
		owners := map[string]string{}
		for _, spellings := range users {
			for _, name := range spellings {
				r := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", authorizationHeader("ldap", name, "pw")}}})
				key := r.Exchange.CallerKey()
				if owners[key] == "" {
					owners[key] = name
				}

				if r.Status != 200 || owners[key] != spellings[0] {
					t.Errorf("%s: %q got %d and the quota of %q, want 200 and that of %q", members, name, r.Status, owners[key], spellings[0])
				}
				if plugin == ldapauth.Advanced && r.Exchange.Groups == nil {
					t.Errorf("%s: the groups of %q are absent, want an empty list", members, name)
				}
			}
		}
	}
}
