package acl_test

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestSimilarNamesStayApart(t *testing.T) {
	consumer := schema.Object{"id": bobID}
	for _, test := range []struct{ aclGroup, consumerGroup, header string }{
		{"partners ", "R&D east", "R&D east, partners "},
		{"a", "partners ", "a, partners%20"},
		{"z", "a,partners", "a%2Cpartners, z"},
	} {
		view := pdktest.NewView(
			pdktest.NewEntity(t, acl.Groups, schema.Object{"group": test.aclGroup, "consumer": consumer}),
			pdktest.NewEntity(t, entity.ConsumerGroups, schema.Object{"id": goldID, "name": test.consumerGroup}),
			pdktest.NewEntity(t, entity.GroupMembers, schema.Object{"consumer": consumer, "consumer_group": schema.Object{"id": goldID}}),
		)
		for allowed, want := range map[string]int{test.aclGroup: 200, test.consumerGroup: 200, "partners": 403, "partners%20": 403} {
			config := fmt.Sprintf(`{"allow":[%q],"include_consumer_groups":true}`, allowed)
			p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: config, View: view})
			x := p.NewExchange(pdktest.Request{})
			x.Authenticate(&entity.Consumer{ID: bobID}, pdk.Credential{ID: "c"})
			r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
			if r.Status != want {
				t.Errorf("%q, allowing %q: got %d, want %d", test, allowed, r.Status, want)
			} else if want == 200 && r.Upstream.Get("X-Consumer-Groups") != test.header {
				t.Errorf("%q: X-Consumer-Groups = %q", test, r.Upstream.Get("X-Consumer-Groups"))
			}
		}
	}
}

func TestOnlyDenyMatchesEveryNameOfAConsumer(t *testing.T) {
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.ConsumerGroups, schema.Object{"id": goldID, "name": "gold"}),
		pdktest.NewEntity(t, entity.GroupMembers, schema.Object{"consumer": schema.Object{"id": bobID}, "consumer_group": schema.Object{"id": goldID}}),
	)
	for name, isOwn := range map[string]bool{"bob": true, "1001": true, bobID: true, "gold": true, "Bob": false, "silver": false} {
		for _, authenticatedGroups := range [][]string{nil, {"staff"}} {
			for list, isRefused := range map[string]bool{"deny": isOwn, "allow": true} {
				config := fmt.Sprintf(`{%q:[%q],"always_use_authenticated_groups":true}`, list, name)
				p := pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: config, View: view})
				x := p.NewExchange(pdktest.Request{})
				x.Authenticate(&entity.Consumer{ID: bobID, Username: "bob", CustomID: "1001"}, pdk.Credential{ID: "c"})
				x.Groups = authenticatedGroups

				r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
				if (r.Status == 403) != isRefused {
					t.Errorf("%s with the authenticated groups %q: got %d, want a refusal: %v", config, authenticatedGroups, r.Status, isRefused)
				}
			}
		}
	}
}
