package acl_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/plugins/prefunction"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

const (
	bobID  = "00000003-0000-4000-8000-000000000002"
	goldID = "00000004-0000-4000-8000-000000000001"
)

func TestSchema(t *testing.T) {
	schematest.Agrees(t, acl.Groups.Schema, acl.Group{})
}

func TestAccess(t *testing.T) {
	consumer := schema.Object{"id": bobID}
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, acl.Groups, schema.Object{"group": "staff", "consumer": consumer}),
		pdktest.NewEntity(t, acl.Groups, schema.Object{"group": "admins", "consumer": consumer}),
		pdktest.NewEntity(t, entity.ConsumerGroups, schema.Object{"id": goldID, "name": "gold"}),
		pdktest.NewEntity(t, entity.GroupMembers, schema.Object{"consumer": consumer, "consumer_group": schema.Object{"id": goldID}}),
	)

	for _, test := range []struct {
		name, config          string
		bob                   bool
		found                 []string
		status                int
		groups, authenticated string
	}{
		{"nobody", `{"allow":["staff"]}`, false, nil, 401, "", ""},
		{"nobody, denying", `{"deny":["staff"]}`, false, nil, 401, "", ""},
		{"allowed", `{"allow":["staff"]}`, true, nil, 200, "admins, staff", ""},
		{"not allowed", `{"allow":["guests"]}`, true, nil, 403, "", ""},
		{"denied", `{"deny":["admins"]}`, true, nil, 403, "", ""},
		{"not denied", `{"deny":["guests"]}`, true, nil, 200, "admins, staff", ""},
		{"hidden", `{"allow":["staff"],"hide_groups_header":true}`, true, nil, 200, "", ""},
		{"found elsewhere", `{"allow":["ldap"]}`, false, []string{"ldap"}, 200, "", "ldap"},
		{"DN denied as text", `{"deny":["CN=a,1.2.3=b"]}`, false, []string{"CN=a,1.2.3=#130162"}, 403, "", ""},
		{"text still denied", `{"deny":["CN=a,1.2.3=b"]}`, false, []string{"CN=a,1.2.3=b"}, 403, "", ""},
		{"another DN", `{"deny":["CN=a,1.2.3=c"]}`, false, []string{"CN=a,1.2.3=#130162"}, 200, "", "CN=a,1.2.3=#130162"},
		{"escaped bytes", `{"deny":["CN=a,O=M\\C3\\BCller"]}`, false, []string{"CN=a,O=Müller"}, 403, "", ""},
		{"another value", `{"deny":["CN=a,O=M\\C3\\B6ller"]}`, false, []string{"CN=a,O=Müller"}, 200, "", "CN=a,O=Müller"},
		{"another type", `{"deny":["CN=a,OU=b"]}`, false, []string{"CN=a,O=b"}, 200, "", "CN=a,O=b"},
		{"part of a DN", `{"deny":["CN=a"]}`, false, []string{"CN=a,O=b"}, 200, "", "CN=a,O=b"},
		{"allow needs the exact DN", `{"allow":["CN=a,1.2.3=b"]}`, false, []string{"CN=a,1.2.3=#130162"}, 403, "", ""},
		{"several found elsewhere", `{"allow":["ldap"]}`, false, []string{"ldap", "admins"}, 200, "", "ldap, admins"},
		{"the consumer's count", `{"allow":["ldap"]}`, true, []string{"ldap"}, 403, "", ""},
		{"those found elsewhere count", `{"allow":["ldap"],"always_use_authenticated_groups":true}`, true, []string{"ldap"}, 200, "", "ldap"},
		{"consumer groups do not count", `{"allow":["gold"]}`, true, nil, 403, "", ""},
		{"consumer groups count", `{"allow":["gold"],"include_consumer_groups":true}`, true, nil, 200, "admins, gold, staff", ""},
		{"consumer groups are kept out", `{"deny":["gold"],"include_consumer_groups":true}`, true, nil, 403, "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: test.config, View: view})
			x := p.NewExchange(pdktest.Request{Header: [][2]string{{"X-Consumer-Groups", "forged"}}})
			if test.bob {
				c, _ := view.ByID(entity.Consumers, bobID).(*entity.Consumer)
				x.Authenticate(c, pdk.Credential{ID: "c", ConsumerID: bobID})
			}
			x.Groups = test.found

			r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
			if r.Status != test.status {
				t.Fatalf("got %d %s", r.Status, r.Body)
			}
			if r.Status == 403 && !strings.Contains(r.Body, "You cannot consume this service") {
				t.Errorf("got %s", r.Body)
			}
			if r.Upstream.Get("X-Consumer-Groups") != test.groups || r.Upstream.Get("X-Authenticated-Groups") != test.authenticated {
				t.Errorf("the upstream is told %q and %q", r.Upstream.Get("X-Consumer-Groups"), r.Upstream.Get("X-Authenticated-Groups"))
			}
		})
	}
}

// A caller without groups gets 401 if it has not authenticated.
func TestWithoutGroups(t *testing.T) {
	view := pdktest.NewView(pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "eve"}))
	eve, _ := view.ByID(entity.Consumers, bobID).(*entity.Consumer)
	for _, test := range []struct {
		config     string
		consumer   *entity.Consumer
		credential pdk.Credential
		found      []string
		status     int
	}{
		{`{"allow":["staff"]}`, eve, pdk.Credential{ID: "c"}, nil, 403},
		{`{"allow":["staff"]}`, eve, pdk.Credential{}, nil, 401},
		{`{"deny":["staff"]}`, eve, pdk.Credential{}, nil, 200},
		{`{"allow":["ldap"]}`, eve, pdk.Credential{}, []string{"ldap"}, 200},
		{`{"allow":["ldap"]}`, nil, pdk.Credential{ID: "c"}, nil, 403},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: test.config, View: view})
		x := p.NewExchange(pdktest.Request{})
		x.Consumer, x.Credential, x.Groups = test.consumer, test.credential, test.found
		if r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} }); r.Status != test.status {
			t.Errorf("%s as %v with %v: %d, want %d", test.config, test.consumer, test.credential, r.Status, test.status)
		}
	}
}

// A groups header from the client does not reach the upstream when the consumer has no groups.
func TestForgedGroups(t *testing.T) {
	view := pdktest.NewView(pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "eve"}))
	p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: `{"deny":["staff"]}`, View: view})
	x := p.NewExchange(pdktest.Request{Header: [][2]string{{"X-Consumer-Groups", "admins"}}})
	x.Consumer, _ = view.ByID(entity.Consumers, bobID).(*entity.Consumer)
	r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
	if got := r.Upstream.Get("X-Consumer-Groups"); r.Status != 200 || got != "" || !r.Upstream.Has("X-Consumer-Groups") {
		t.Errorf("%d, the upstream is told %q", r.Status, got)
	}
}

// Lua functions and external plugins can set the authenticated groups in the same way as in Kong.
func TestGroupsSetByFunction(t *testing.T) {
	node := pdktest.NewNode(t)
	p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: `{"allow":["staff"]}`, Node: node})
	for source, want := range map[string]int{
		`kong.ctx.shared.authenticated_groups = {'guests', 'staff'}`: 200,
		`ngx.ctx.authenticated_groups = {'staff'}`:                   200,
		`kong.ctx.shared.authenticated_groups = {'guests'}`:          403,
		`kong.ctx.shared.authenticated_groups = 'staff'`:             401,
	} {
		before := pdktest.Build(t, pdktest.Options{Plugin: prefunction.Plugin, Config: `{"access":["` + source + `"]}`, Node: node})
		r := pdktest.Run(t, p.NewExchange(pdktest.Request{}), []*pdktest.Plugin{before, p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
		if r.Status != want || want == 200 && !strings.HasSuffix(r.Upstream.Get("X-Authenticated-Groups"), "staff") {
			t.Errorf("%s: %d, the upstream is told %q", source, r.Status, r.Upstream.Get("X-Authenticated-Groups"))
		}
	}
}
