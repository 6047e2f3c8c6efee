package admin_test

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/usageapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// quotaFleet has a node that fails, and one that reports a quota of one plugin for every consumer.
type quotaFleet struct {
	usageapi.Fleet
	plugin  string
	answers atomic.Int64
}

func (*quotaFleet) Nodes() []*nodelist.NodeInfo {
	return []*nodelist.NodeInfo{{Row: nodelist.Row{ID: "failing"}}, {Row: nodelist.Row{ID: "healthy"}}}
}

func (f *quotaFleet) Command(_ context.Context, node, _, _ string, _ any) (json.RawMessage, error) {
	if node == "failing" {
		return nil, errors.New("the node is busy")
	}
	f.answers.Add(1)
	return json.RawMessage(`[{"plugin":"` + f.plugin + `","quotas":[{"window":"month","limit":10,"remaining":7}]}]`), nil
}

func TestQuotasOfSeveralConsumers(t *testing.T) {
	fleet := &quotaFleet{plugin: uuid.New().String()}
	g := newTenants(t, func(o *admin.Options) {
		o.Usage = usageapi.Options{Ledger: bolt.NewLedger(filepath.Join(t.TempDir(), "usage.db")), Fleet: fleet, Logger: hclog.NewNullLogger()}
	})
	g.wantStatus(201, g.root, `POST /consumer_groups {"name":"gold-plan"}`)
	g.wantStatus(201, g.root, `POST /consumer_groups/gold-plan/plugins {"id":"`+fleet.plugin+`","name":"rate-limiting","config":{"month":10}}`)
	alice, bob, deleted := uuid.New().String(), uuid.New().String(), uuid.New().String()
	g.wantStatus(200, g.root, "PUT /consumers/"+alice+` {"username":"alice"}`)
	g.wantStatus(200, g.root, "PUT /consumers/"+bob+` {"username":"bob"}`)
	all := "GET /usage/quotas?consumers=" + alice + "," + deleted + "," + bob

	g.wantStatus(200, g.root, all).
		wantBody(alice).
		wantBody(bob).
		wantBody(`"remaining":7`).
		wantBody(`"name":"gold-plan"`).
		wantAbsent(deleted).
		wantAbsent("no data plane")
	if got := fleet.answers.Load(); got != 2 {
		t.Errorf("the healthy node got %d commands for 2 consumers", got)
	}
	g.wantStatus(200, g.root, "GET /consumers/alice/usage").wantBody(`"name":"gold-plan"`)

	deny := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read","negative":true` }
	g.wantStatus(200, g.createUser("no-bob", allowAllRule, deny("/consumers"), deny("/consumers/bob/usage")), all).wantBody(alice).wantAbsent(bob)
	g.wantStatus(200, g.createUser("no-group", allowAllRule, deny("/consumer_groups/gold-plan")), all).wantBody(`"remaining":7`).wantAbsent("gold-plan")
	g.wantStatus(200, g.createUser("only-quotas", `"endpoint":"/usage/quotas","actions":"read"`), all).wantBody(alice).wantBody(bob).wantAbsent("gold-plan")

	fifty := "?consumers=" + alice + strings.Repeat(","+bob, 49)
	g.wantStatus(200, g.root, "GET /usage/quotas"+fifty)
	for _, query := range []string{"", "?consumers=alice", "?consumers=" + alice + ",", fifty + "," + alice} {
		g.wantStatus(400, g.root, "GET /usage/quotas"+query).wantBody("consumers: expected 1 to 50 IDs")
	}
	g.wantStatus(400, g.root, all+"&month=2026-12").wantBody("month: unknown field")
}
