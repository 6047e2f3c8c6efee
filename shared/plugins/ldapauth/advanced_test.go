package ldapauth_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestAdvanced(t *testing.T) {
	testkit.Integration(t)

	const (
		nested   = "ou=gone," + ldaptest.BaseDN
		groupsDN = "ou=groups,dc=example,dc=com"
		groups   = `"group_member_attribute":"seeAlso","group_base_dn":"OU=Groups, dc=example,dc=com"`
		account  = groups + `,"bind_dn":"cn=jo,` + ldaptest.BaseDN + `","ldap_password":"` + ldaptest.Password + `"`
	)

	server := ldaptest.Start(t)
	server.Add("deep", nested, "pw")
	server.Add("twice", nested, "pw")
	server.Add("twice", ldaptest.BaseDN, "pw")
	server.Add("plain", ldaptest.BaseDN, "pw")
	server.Set("cn=plain,"+ldaptest.BaseDN, "seeAlso", "cn=dev,"+groupsDN)
	server.Set("cn=deep,"+nested, "seeAlso",
		"cn=dev,"+groupsDN, "cn=ops,"+groupsDN, "cn=admin,ou=other,"+groupsDN, `cn=x\, admin,`+groupsDN, "ou=unit,"+groupsDN)

	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"username": "guest"}),
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"username": "mapped", "custom_id": "deep"}),
	)

	build := func(t *testing.T, config string) *pdktest.Plugin {
		return pdktest.Build(t, pdktest.Options{
			Plugin: ldapauth.Advanced, Config: configFor(server.Port, config), View: view, Node: pdktest.NewNode(t).WithTrustedRoots(server.Roots()),
		})
	}
	request := func(user, password string) pdktest.Request {
		return pdktest.Request{Header: [][2]string{
			{"Authorization", authorizationHeader("ldap", user, password)},
			{"X-Authenticated-Groups", "forged"},
			{"X_Authenticated_Groups", "forged"},
			{"X_Consumer_ID", "forged"},
		}}
	}

	for _, tt := range []struct {
		name, config, user, password string
		status                       int
		consumer, groups             string
	}{
		{"search and bind", account, "deep", "pw", 200, "mapped", "dev, ops"},
		{"StartTLS", account + `,"start_tls":true`, "deep", "pw", 200, "mapped", "dev, ops"},
		{"wrong password", account, "deep", "no", 401, "", ""},
		{"filter syntax in the name", account + `,"consumer_optional":true`, "dee*", "pw", 401, "", ""},
		{"ambiguous name", account + `,"consumer_optional":true`, "twice", "pw", 401, "", ""},
		{"no consumer", account + `,"consumer_by":["username"]`, "deep", "pw", 401, "", ""},
		{"anonymous", account + `,"anonymous":"guest"`, "plain", "pw", 200, "guest", ""},
		{"direct bind", groups + `,"consumer_optional":true`, "plain", "pw", 200, "", "dev"},
		{"direct bind does not search", groups, "deep", "pw", 401, "", ""},
		{"group name attribute", account + `,"group_name_attribute":"OU"`, "deep", "pw", 200, "mapped", "unit"},
		{"all of one element", account + `,"groups_required":["admin","dev ops"]`, "deep", "pw", 200, "mapped", "dev, ops"},
		{"missing group", account + `,"groups_required":["dev admin"]`, "deep", "pw", 403, "", ""},
		{"wrong service password", `"bind_dn":"cn=jo,` + ldaptest.BaseDN + `","ldap_password":"no"`, "deep", "pw", 500, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := build(t, tt.config).Do(request(tt.user, tt.password))
			consumer, groups := r.Upstream.Get("X-Consumer-Username"), r.Upstream.Get("X-Authenticated-Groups")
			if r.Status != tt.status || consumer != tt.consumer || groups != tt.groups || strings.Join(r.Exchange.Groups, ", ") != tt.groups {
				t.Errorf("got %d %q %q (%v), want %d %q %q", r.Status, consumer, groups, r.Err, tt.status, tt.consumer, tt.groups)
			}

			if r.Upstream.Has("X_Authenticated_Groups") || r.Upstream.Has("X_Consumer_ID") {
				t.Error("the client's own header reached the upstream")
			}
			if r.Upstream.Has("Authorization") {
				t.Error("the upstream got the password")
			}
		})
	}

	cached, uncached := build(t, account), build(t, account+`,"cache_ttl":0`)
	cached.Do(request("deep", "pw"))
	uncached.Do(request("deep", "pw"))
	server.Stop()
	if a, b := cached.Do(request("deep", "pw")).Status, uncached.Do(request("deep", "pw")).Status; a != 200 || b != 500 {
		t.Errorf("with the server down: got %d cached and %d uncached, want 200 and 500", a, b)
	}
}

func TestAdvancedConfigErrors(t *testing.T) {
	for config, field := range map[string]string{`"group_base_dn":"groups"`: "group_base_dn", `"bind_dn":"cn=x"`: "ldap_password"} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: ldapauth.Advanced, Config: configFor(389, config)}); err == nil ||
			!strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want an error for %s", config, err, field)
		}
	}
}
