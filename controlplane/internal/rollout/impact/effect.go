package impact

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// HeaderEffect asks a write or a dry run for its effect, and carries the lines in the response to a write.
const HeaderEffect = "X-Sluice-Effect"

const (
	// effectTimeout bounds the wait for all data planes together. It exceeds their own time limit.
	effectTimeout = 5 * time.Second
	// maxAsked is the number of data planes that are tried, one after another.
	maxAsked = 3
	// maxDraftBytes bounds the changes that a data plane gets. It is well below the size of a message.
	maxDraftBytes = 4 << 20
)

// Fleet reaches the data planes.
type Fleet interface {
	Nodes() []*nodelist.NodeInfo
	Command(ctx context.Context, node, target, name string, arguments any) (json.RawMessage, error)
}

// Draft is a change whose effect is wanted.
type Draft struct {
	// Revision is the store's revision.
	Revision uint64
	Changes  []store.Change
	// Stored is set if Revision includes the changes.
	Stored bool
	// Workspaces holds the IDs of the workspaces whose routes may be shown.
	Workspaces map[string]bool
}

// EffectText is the part of Effect's report that is shown to people.
type EffectText struct {
	Routes          []struct{ Text, Warning string }
	Total, Warnings int
	Incomplete      bool
}

// Lines returns the text of the first routes, and counts the others.
func (t *EffectText) Lines(routes int) (lines []string) {
	unlisted := t.Warnings
	for _, route := range t.Routes[:routes] {
		lines = append(lines, route.Text)
		if route.Warning != "" {
			lines = append(lines, "  ! "+route.Warning)
			unlisted--
		}
	}
	if more := t.Total - routes; more > 0 {
		lines = append(lines, fmt.Sprintf("... and %d more routes, %d of them with a warning", more, unlisted))
	}
	if t.Incomplete {
		lines = append(lines, "... the time ran out before all routes were checked")
	}
	return lines
}

type draftChange struct {
	Kind string          `json:"kind"`
	ID   string          `json:"id"`
	Body json.RawMessage `json:"body,omitempty"`
}

// HasEffect reports whether changes of a kind count for Effect.
func HasEffect(kind string) bool {
	return kind == kindRoutes || kind == kindServices || kind == kindListeners || IsReportableChange(kind, nil)
}

// Effect asks a data plane what a draft would do to a sample request of each affected route, and returns its
// report. An error is a sentence for the user.
func Effect(ctx context.Context, fleet Fleet, d Draft) (json.RawMessage, error) {
	changes, err := d.changesToSend()
	if err != nil {
		return nil, err
	}
	if len(changes) == 0 {
		return json.RawMessage(`{"routes":[],"total":0,"warnings":0}`), nil
	}

	nodes, err := nodesToAsk(fleet)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, effectTimeout)
	defer cancel()
	arguments := map[string]any{"revision": d.Revision, "changes": changes, "undo": d.Stored, "workspaces": d.Workspaces}
	for _, n := range nodes {
		var report json.RawMessage
		report, err = fleet.Command(ctx, n.ID, "router", "effect", arguments)
		if err == nil {
			return report, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("no data plane responded within %v", effectTimeout)
		}
	}

	return nil, fmt.Errorf("the data plane failed: %w", err)
}

func nodesToAsk(fleet Fleet) ([]*nodelist.NodeInfo, error) {
	all := fleet.Nodes()
	if !slices.ContainsFunc(all, (*nodelist.NodeInfo).Connected) {
		return nil, errors.New("no data plane is connected")
	}

	var nodes []*nodelist.NodeInfo
	for _, n := range all {
		followsStore := n.State == nodelist.Applied || n.State == nodelist.Syncing
		if followsStore && n.Rollout == "" {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return nil, errors.New("no data plane serves the stored configuration")
	}

	// During an upgrade, the nodes that lack the fewest features are the new ones.
	slices.SortStableFunc(nodes, func(a, b *nodelist.NodeInfo) int {
		return cmp.Or(cmp.Compare(len(a.Lacks), len(b.Lacks)), cmp.Compare(b.Position.Revision, a.Position.Revision), cmp.Compare(a.Silence, b.Silence))
	})
	return nodes[:min(len(nodes), maxAsked)], nil
}

// changesToSend returns the version that the data plane lacks of each entity with an effect. It leaves out the
// configs of plugins, which do not run, and may be large or secret.
func (d Draft) changesToSend() (out []draftChange, err error) {
	size := 0
	for _, c := range d.Changes {
		if !HasEffect(c.Kind) {
			continue
		}

		if d.Stored {
			c.Body = c.Before
		}
		if c.Kind == kindPlugins && c.Body != nil {
			c.Body, err = withoutConfig(c.Body)
			if err != nil {
				return nil, fmt.Errorf("decode plugin %s: %w", c.ID, err)
			}
		}

		size += len(c.Kind) + len(c.ID) + len(c.Body)
		if size > maxDraftBytes {
			return nil, errTooLarge
		}
		out = append(out, draftChange{Kind: c.Kind, ID: c.ID, Body: c.Body})
	}

	// Escaping can multiply the size, and a message that is too large would end the node's stream.
	encoded, err := json.Marshal(out)
	if len(encoded) > maxDraftBytes {
		return nil, errTooLarge
	}
	return out, err
}

var errTooLarge = fmt.Errorf("the change is larger than %d MiB", maxDraftBytes>>20)

func withoutConfig(plugin []byte) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(plugin, &fields); err != nil {
		return nil, err
	}
	delete(fields, "config")
	return json.Marshal(fields)
}
