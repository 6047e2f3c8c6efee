package admin_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// scriptedNode is a fleet of one node. It gives its replies in turn: each is JSON, or the text of an error.
type scriptedNode struct {
	info    nodelist.NodeInfo
	replies []string
	// isUnreachable means that the node's control plane cannot be reached.
	isUnreachable bool
}

func (n *scriptedNode) Nodes() []*nodelist.NodeInfo { return []*nodelist.NodeInfo{&n.info} }

func (n *scriptedNode) Command(context.Context, string, string, string, any) (json.RawMessage, error) {
	reply := n.replies[0]
	n.replies = n.replies[1:]
	if strings.HasPrefix(reply, "{") {
		return json.RawMessage(reply), nil
	}
	return nil, dispatch.DecodeError("", reply)
}

func (n *scriptedNode) Broadcast(ctx context.Context, _, _ string, _ any) []pdk.NodeReply {
	if n.isUnreachable {
		return []pdk.NodeReply{{Err: errors.New("reach the nodes of other control planes")}}
	}
	if len(n.replies) == 0 {
		return nil
	}
	result, err := n.Command(ctx, "", "", "", nil)
	return []pdk.NodeReply{{NodeID: n.info.ID, Hostname: n.info.Hostname, Result: result, Err: err}}
}

func (g *tenants) exportUsage(token, query string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(g.Context(), "GET", "/usage"+query, strings.NewReader(""))
	r.Header.Set("Kong-Admin-Token", token)
	r.Header.Set("Accept", "text/csv")
	w := httptest.NewRecorder()
	g.api.ServeHTTP(w, r)
	return w
}

func TestUsageExportHasAllOfConnectedNodesOrFails(t *testing.T) {
	const (
		stuck  = `{"requests":7,"error":"full"}`
		frozen = "no response from the node: context deadline exceeded"
	)
	past := "?to=" + (usage.Today() - 2).String()
	stuckLong := nodelist.NodeInfo{Report: nodereport.Report{StuckUsage: &nodereport.StuckUsage{FirstDay: int64(usage.Today() - 2)}}}
	foreign := nodelist.NodeInfo{Row: nodelist.Row{Position: store.Position{Lineage: "other", Revision: 1}}}
	foreign.Position.Root[0] = 1
	missing := nodelist.NodeInfo{State: nodelist.Away, Missing: true, Silence: time.Minute}

	node := &scriptedNode{}
	g := newTenants(t, func(o *admin.Options) {
		withUsage(t, uuid.New())(o)
		o.Usage.Fleet = node
	})

	for _, c := range []struct {
		name, query string
		node        scriptedNode
		status      int
		want        string // in the error or the warning
	}{
		{"delivered", "", scriptedNode{replies: []string{`{}`}}, 200, ""},
		{"slow", "", scriptedNode{replies: []string{`{"requests":9}`, `{"requests":4}`, `{}`}}, 200, ""},
		{"busy", "", scriptedNode{replies: []string{"the node is busy", `{}`}}, 200, ""},
		{"stuck", "", scriptedNode{replies: []string{`{"requests":9}`, stuck}}, 503, "undelivered requests: 7; data plane web (id): full"},
		{"too slow", "", scriptedNode{replies: []string{`{"requests":9}`, frozen}}, 503, "9; data plane web (id): it is still delivering"},
		{"frozen", "", scriptedNode{replies: []string{frozen}}, 503, "web (id): it does not respond"},
		{"frozen later", past, scriptedNode{replies: []string{frozen}}, 200, ""},
		{"frozen while stuck", past, scriptedNode{info: stuckLong, replies: []string{frozen}}, 503, "it does not respond"},
		{"unreachable", "", scriptedNode{isUnreachable: true}, 503, "other control planes"},
		{"unreachable later", past, scriptedNode{isUnreachable: true}, 200, ""},
		{"stopped", "", scriptedNode{info: nodelist.NodeInfo{State: nodelist.Away}, replies: []string{"closed"}}, 200, ""},
		{"missing", "", scriptedNode{info: missing}, 200, "it is disconnected"},
		{"missing later", past, scriptedNode{info: missing}, 200, ""},
		{"another store", "", scriptedNode{info: foreign, replies: []string{stuck}}, 200, "it serves another store"},
	} {
		*node = c.node
		node.info.ID = "id"
		node.info.Hostname = "web"
		node.info.LastSeen = time.Now()

		w := g.exportUsage(g.root, c.query)
		got := w.Header().Get(rest.HeaderWarning)
		if w.Code != 200 {
			got = w.Body.String()
		}
		if w.Code != c.status || !strings.Contains(got, c.want) || (got == "") != (c.want == "") || len(node.replies) > 0 {
			t.Errorf("%s: got %d with %q and %d unread replies, want %d with %q", c.name, w.Code, got, len(node.replies), c.status, c.want)
		}
	}

	*node = scriptedNode{info: nodelist.NodeInfo{Row: nodelist.Row{ID: "id", Hostname: "web"}}, replies: []string{stuck}}
	w := g.exportUsage(g.createUser("billing", `"endpoint":"/usage","actions":"read"`), "")
	if want := "undelivered requests: 7; a data plane: full"; w.Code != 503 || !strings.Contains(w.Body.String(), want) {
		t.Errorf("without access to the data planes: got %d %s, want 503 with %q", w.Code, w.Body, want)
	}
}

func TestUsagePagesWarnWithoutAskingNodes(t *testing.T) {
	node := &scriptedNode{info: nodelist.NodeInfo{Row: nodelist.Row{ID: "id", Hostname: "web"}}} // a command would panic
	g := newTenants(t, func(o *admin.Options) {
		withUsage(t, uuid.New())(o)
		o.Usage.Fleet = node
	})
	g.wantStatus(200, g.root, "GET /usage").wantBody(`"incomplete":null`)

	node.info.Report.StuckUsage = &nodereport.StuckUsage{Requests: 7, FirstDay: int64(usage.Today()), Error: "full"}
	const want = "usage may be incomplete: undelivered requests: 7; data plane web (id): full"
	g.wantStatus(200, g.root, "GET /usage").wantBody(want)
	g.wantStatus(200, g.root, "GET /usage?to="+(usage.Today()-1).String()).wantBody(`"incomplete":null`)
	g.wantStatus(200, g.createUser("billing", `"endpoint":"/usage","actions":"read"`), "GET /usage").wantBody("incomplete: a data plane: full")
	if got := g.exportUsage(g.root, "?size=5").Header().Get(rest.HeaderWarning); got != want {
		t.Errorf("a page of CSV has the warning %q, want %q", got, want)
	}
}
