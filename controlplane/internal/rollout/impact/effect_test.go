package impact

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// fleetOf has nodes that behave as their IDs say.
type fleetOf []string

func (f fleetOf) Nodes() (nodes []*nodelist.NodeInfo) {
	for _, id := range f {
		n := &nodelist.NodeInfo{Row: nodelist.Row{ID: id}, State: nodelist.Applied}
		switch id {
		case "away", "held":
			n.State = nodelist.State(id)
		case "old":
			n.Lacks = []string{"a field"}
		case "staged":
			n.Rollout = "r"
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func (fleetOf) Command(ctx context.Context, node, _, name string, arguments any) (json.RawMessage, error) {
	switch node {
	case "old":
		return nil, fmt.Errorf("unknown command %s", name)
	case "hung":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return json.Marshal(arguments)
}

func TestEffectAsksAFitNodeOrSaysWhyNot(t *testing.T) {
	for _, c := range []struct{ nodes, name, want string }{
		{"away", "p", "no data plane is connected"},
		{"held staged", "p", "no data plane serves the stored configuration"},
		{"old", "p", "the data plane failed: unknown command effect"},
		{"hung", "p", "within 5s"},
		{"old old old echo", "p", `"body":{"name":"p"}`},
		{"echo", strings.Repeat("<", maxDraftBytes/5), "larger than 4 MiB"},
	} {
		synctest.Test(t, func(t *testing.T) {
			change := store.Change{Kind: kindPlugins, Body: []byte(`{"config":{"key":"secret"},"name":"` + c.name + `"}`)}
			report, err := Effect(t.Context(), fleetOf(strings.Fields(c.nodes)), Draft{Changes: []store.Change{change}})
			if got := fmt.Sprintf("%s, %v", report, err); !strings.Contains(got, c.want) {
				t.Errorf("Effect with nodes %q = %.200s; want %q", c.nodes, got, c.want)
			}
		})
	}
}
