package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PluginSummary knows what no index says about the stored plugins. It reads them on first use, and then follows the
// change log. Like Store.ViewCached, it never waits for the network. It is safe for concurrent use.
type PluginSummary struct {
	Store store.Store

	mu sync.Mutex
	// at is the position that the maps describe, or zero if they must be rebuilt.
	at     store.Position
	counts map[string]int // by name
	// unrouted holds the IDs of the plugins without a route and a service, by workspace.
	unrouted map[string]map[string]bool
}

// Names returns the names of the plugins that any workspace has.
func (s *PluginSummary) Names() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.Store.ViewCached(s.update); err != nil {
		return nil, fmt.Errorf("list plugins: %w", err)
	}
	return slices.Sorted(maps.Keys(s.counts)), nil
}

// Unrouted returns the IDs of a workspace's plugins that have neither a route nor a service.
func (s *PluginSummary) Unrouted(workspace string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.Store.ViewCached(s.update); err != nil {
		return nil, fmt.Errorf("list plugins: %w", err)
	}
	return slices.Sorted(maps.Keys(s.unrouted[workspace])), nil
}

func (s *PluginSummary) update(tx store.Tx) error {
	if s.isReplayCheaper(tx) {
		_ = tx.ChangeSets(s.at.Revision, s.replay) // a failure leaves the position behind
	}
	if s.at == tx.Position() {
		return nil
	}

	s.at = store.Position{}
	s.counts = map[string]int{}
	s.unrouted = map[string]map[string]bool{}
	err := tx.List(model.Plugins, "", model.NoLimit, func(id string, body []byte) bool {
		s.add(id, body)
		return true
	})
	if err != nil {
		return err
	}

	s.at = tx.Position()
	return nil
}

// isReplayCheaper reports whether there are fewer new revisions than plugins.
func (s *PluginSummary) isReplayCheaper(tx store.Tx) bool {
	head := tx.Position()
	plugins, err := tx.Count(model.Plugins)
	return err == nil && store.SameHistory(s.at, head) && head.Revision < s.at.Revision+uint64(plugins)
}

// replay applies the next change set, and reports whether it could.
func (s *PluginSummary) replay(set *store.ChangeSet) bool {
	if set.Omitted || !set.Reversible || set.From != s.at {
		return false
	}

	for _, change := range set.Changes {
		if change.Kind != model.Plugins {
			continue
		}
		if change.Before != nil {
			s.remove(change.ID, change.Before)
		}
		if change.Op == store.Put {
			s.add(change.ID, change.Body)
		}
	}

	s.at = set.To
	return true
}

func (s *PluginSummary) add(id string, body []byte) {
	o := schema.Peek(body, "name", "route", "service", schema.WorkspaceID)
	s.counts[schema.GetString(o, "name")]++
	if o["route"] != nil || o["service"] != nil {
		return
	}

	workspace := schema.GetString(o, schema.WorkspaceID)
	if s.unrouted[workspace] == nil {
		s.unrouted[workspace] = map[string]bool{}
	}
	s.unrouted[workspace][strings.Clone(id)] = true
}

func (s *PluginSummary) remove(id string, body []byte) {
	o := schema.Peek(body, "name", schema.WorkspaceID)
	name := schema.GetString(o, "name")
	s.counts[name]--
	if s.counts[name] == 0 {
		delete(s.counts, name)
	}

	workspace := schema.GetString(o, schema.WorkspaceID)
	delete(s.unrouted[workspace], id)
	if len(s.unrouted[workspace]) == 0 {
		delete(s.unrouted, workspace)
	}
}
