package admin_test

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/usageapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// sharesFleet is a node that reports a function's quotas.
type sharesFleet struct {
	usageapi.Fleet
	quotas func(consumer string, credentials []string) string
}

func (*sharesFleet) Nodes() []*nodelist.NodeInfo { return []*nodelist.NodeInfo{{}} }

func (f *sharesFleet) Command(_ context.Context, _, _, _ string, arguments any) (json.RawMessage, error) {
	query, _ := arguments.(schema.Object)
	credentials, _ := query["credentials"].([]string)
	return fmt.Appendf(nil, `[{"plugin":"%s","quotas":[%s]}]`, uuid.Nil(), f.quotas(schema.GetString(query, "consumer"), credentials)), nil
}

func TestUsageSearchAndOrder(t *testing.T) {
	ids := []uuid.UUID{uuid.New(), uuid.New(), uuid.New(), uuid.New()}
	fleet := &sharesFleet{quotas: func(consumer string, credentials []string) string {
		switch consumer {
		case ids[0].String():
			return `{"window":"minute","limit":1,"remaining":0},{"window":"month","limit":100,"remaining":90}`
		case ids[1].String():
			return `{"window":"3600","limit":2,"remaining":1}`
		case ids[2].String():
			if len(credentials) == 0 {
				return `{"window":"day","limit":10,"unknown":"requests are counted by credential"}`
			}
			return `{"window":"day","limit":10,"remaining":1}`
		case ids[3].String():
			return ""
		}
		return "invalid"
	}}

	g := newTenants(t, func(o *admin.Options) {
		withUsage(t, ids...)(o)
		o.Usage.Fleet = fleet
	})
	for i, name := range []string{"Ann", "bob", "cyan", "dan"} {
		g.wantStatus(200, g.root, "PUT /consumers/"+ids[i].String()+` {"username":"`+name+`"}`)
	}
	g.wantStatus(201, g.root, "POST /consumers/cyan/key-auth {}")

	usernames := regexp.MustCompile(`"username":"(\w+)"`)
	for query, want := range map[string]string{
		"sort_by=name": "Ann bob cyan dan",
		"sort_by=name&sort_desc=1&size=2&offset=1": "cyan bob",
		"sort_by=name&search=AN":                   "Ann cyan dan",
		"sort_by=name&offset=9":                    "",
		"sort_by=quota&sort_desc=true":             "cyan bob Ann dan",
		"sort_by=quota":                            "Ann bob cyan dan",
		"search=" + ids[1].String():                "bob",
	} {
		var got []string
		for _, match := range usernames.FindAllStringSubmatch(g.wantStatus(200, g.root, "GET /usage?"+query).body, -1) {
			got = append(got, match[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("GET /usage?%s lists %v, want %s", query, got, want)
		}
	}

	g.wantStatus(200, g.root, "GET /usage?search=an&size=1").wantBody(`"consumers":3`).wantBody(`"requests":3`).wantBody("search=an")
	g.wantStatus(200, g.root, "GET /usage?sort_by=quota").wantBody(`"quotas_unread":0`)
	g.wantStatus(400, g.root, "GET /usage?sort_by=plan", "GET /usage?sort_desc=true", "GET /usage?sort_by=name&sort_desc=maybe")

	g.createUser("only-usage", `"endpoint":"/usage","actions":"read"`)
	g.wantStatus(403, "only-usage", "GET /usage?sort_by=quota")
	g.createUser("no-bob", allowAllRule, `"endpoint":"/consumers/bob/usage","actions":"read","negative":true`)
	g.wantStatus(200, "no-bob", "GET /usage?sort_by=quota").wantBody(`"consumers":3`).wantAbsent("bob")
}
