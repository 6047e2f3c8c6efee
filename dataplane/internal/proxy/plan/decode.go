package plan

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/memory"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// decodedChange is the result of decoding one change.
type decodedChange struct {
	value any

	space   string
	secrets *entityWithReferences
	err     error
}

// decodeBatchSize is how many changes one goroutine decodes at a time.
const decodeBatchSize = 256

// decodeWindow is how many changes are decoded before their results are added to the build.
const decodeWindow = 64 * decodeBatchSize

// decode decodes all bodies into typed structs, in parallel if there are many. It fails only if ctx is
// done.
func (n *buildState) decode(ctx context.Context, changes []config.Change) error {
	counts := map[string]int{}
	for i := range changes {
		counts[changes[i].Kind]++
	}
	for kind, count := range counts {
		if n.b.schemas[kind] != nil {
			n.changes[kind] = make([]change, 0, count)
		}
	}

	results := make([]decodedChange, min(len(changes), decodeWindow))
	for window := range slices.Chunk(changes, decodeWindow) {
		clear(results)
		n.decodeInto(ctx, results, window)
		if ctx.Err() != nil {
			break
		}
		for i := range window {
			n.addChange(&window[i], &results[i])
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	if !n.full { // a full update has no duplicate ids
		for kind, list := range n.changes {
			n.changes[kind] = lastChangePerID(list)
		}
	}
	memory.EndLoadStage(len(changes))
	return nil
}

// decodeInto stores the result of each change at its index in results. It stops early if ctx is done.
func (n *buildState) decodeInto(ctx context.Context, results []decodedChange, changes []config.Change) {
	var next atomic.Int64
	var wait sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(changes)/decodeBatchSize+1) {
		wait.Go(func() {
			var recentRefs refCache
			for {
				from := int(next.Add(decodeBatchSize)) - decodeBatchSize
				if from >= len(changes) || ctx.Err() != nil {
					return
				}
				for i := from; i < min(from+decodeBatchSize, len(changes)); i++ {
					if s := n.b.schemas[changes[i].Kind]; s != nil && changes[i].Op == config.Put {
						results[i] = n.decodeOne(s, &changes[i], &recentRefs)
					}
				}
			}
		})
	}

	wait.Wait()
}

func (n *buildState) decodeOne(s *tableSchema, c *config.Change, recentRefs *refCache) (d decodedChange) {
	var body []byte
	body, d.secrets = n.resolveSecrets(c)
	d.value, d.space, d.err = s.decode(c.ID, body, recentRefs)
	return d
}

// addChange adds a decoded change to the build. If the entity is held back, it adds the entity's
// previous version or a deletion instead.
func (n *buildState) addChange(c *config.Change, d *decodedChange) {
	if n.b.schemas[c.Kind] == nil {
		if c.MustUnderstand && c.Op == config.Put {
			h := n.withholdChange(c, config.Omitted, "this node does not support the entity type")
			n.markPluginMissing(h, &entity.Plugin{ID: c.ID, Protocols: []string{"http", "tcp"}}, false)
			h.missing.everywhere = true
		}
		return
	}

	if d.err != nil {
		*d = n.holdUndecodable(c, d.err)
	}
	if d.secrets != nil {
		if n.withSecrets == nil {
			n.withSecrets = map[string]*entityWithReferences{}
		}
		n.withSecrets[c.Kind+"/"+c.ID] = d.secrets
		// Unresolved secrets in plugins and certificates are handled later, when those are built,
		// because they can fall back to their last good version.
		if why := d.secrets.unresolvedFailure(); why != nil && c.Kind != "plugins" && c.Kind != "certificates" {
			name := n.b.schemas[c.Kind].name.text(d.value)
			_ = n.recordBuildFailure(config.Held{
				EntityError: config.EntityError{Kind: c.Kind, ID: c.ID, Name: name},
				Outcome:     config.Omitted,
				Workspace:   d.space,
			}, why)
			d.value = nil
		}
	}

	n.changes[c.Kind] = append(n.changes[c.Kind], change{c.ID, d.value})
	if d.space != "" && d.value != nil {
		n.setWorkspace(c.Kind, c.ID, d.space)
	}
}

func (n *buildState) setWorkspace(kind, id, space string) {
	if n.spaces[kind] == nil {
		n.spaces[kind] = map[string]string{}
	}
	n.spaces[kind][id] = space
}

// holdUndecodable holds back an entity whose body this node cannot decode. It returns the previous
// version if that stays active, and the zero value otherwise.
func (n *buildState) holdUndecodable(c *config.Change, err error) decodedChange {
	h := n.withholdChange(c, config.Omitted, err.Error())
	previous, _ := n.old.tables[c.Kind].byID.Get(c.ID)
	keep := previous != nil && isRoutingKind(c.Kind) && n.old.workspaceOf(c.Kind, c.ID) == h.Workspace
	if isPluginKind(c.Kind) {
		e := decodePluginScope(c.Body)
		if old, ok := previous.(*entity.Plugin); ok {
			keep = keep && samePlacement(old, e)
		}
		if !keep && e.Enabled {
			n.markPluginMissing(h, e, previous != nil)
		}
	}
	if !keep {
		return decodedChange{}
	}
	h.Outcome = config.Previous
	return decodedChange{value: previous, space: h.Workspace, secrets: n.old.withSecrets[c.Kind+"/"+c.ID]}
}

// lastChangePerID returns the last change of each id.
func lastChangePerID(list []change) []change {
	at := make(map[string]int, len(list))
	out := list[:0]
	for _, c := range list {
		if i, twice := at[c.id]; twice {
			out[i] = c
			continue
		}
		at[c.id] = len(out)
		out = append(out, c)
	}
	return out
}
