// Package definitions finds the plugins that a revision of the store defines, in custom_plugins and cloned_plugins.
//
// A write validates against the definitions of its own transaction; see [Read]. Everything else, such as reports and
// forms, follows the newest revision; see [Store]. That also refuses a revision whose configs and definitions do not fit.
package definitions

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Read returns the definitions that a transaction sees. If they are those of known, which may be nil, it returns known.
func Read(tx store.Tx, definer *pluginset.Definer, known *pluginset.Defined) (*pluginset.Defined, error) {
	var sources []pluginset.Source
	previous := known.All()
	for _, kind := range entity.DefinitionKinds {
		err := tx.List(kind, "", math.MaxInt, func(id string, body []byte) bool {
			at := len(sources)
			if at < len(previous) && previous[at].Kind == kind && previous[at].Body == string(body) {
				sources = append(sources, previous[at].Source) // saves a copy of the code
			} else {
				sources = append(sources, pluginset.Source{Kind: kind, ID: strings.Clone(id), Body: string(body)})
			}
			return true
		})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", kind, err)
		}
	}
	return definer.Resolve(known, sources), nil
}

// SourcesIn returns the definitions that some changes write or delete.
func SourcesIn(changes []store.Change) (sources []pluginset.Source) {
	for _, c := range changes {
		if entity.DefinesPlugins(c.Kind) && len(c.Body)+len(c.Before) > 0 {
			sources = append(sources, pluginset.Source{Kind: c.Kind, ID: c.ID, Body: cmp.Or(string(c.Body), string(c.Before))})
		}
	}
	return sources
}

// Declared returns the definitions of a document. each is its bulk.EntitySource.Each.
func Declared(each func(kind string, fn func(i int, body []byte) error) error) (sources []pluginset.Source, err error) {
	for _, kind := range entity.DefinitionKinds {
		if err := each(kind, func(i int, body []byte) error {
			sources = append(sources, pluginset.Source{Kind: kind, ID: strconv.Itoa(i), Body: string(body)})
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return sources, nil
}

// Store is a store that knows the definitions of its newest revision, and checks each write that changes them.
type Store struct {
	store.Store

	// Plugins has the installed plugins, and those of the newest revision.
	Plugins *pluginset.Set
	// Kinds must be set before the first write.
	Kinds *entity.Kinds

	// mu serializes the writers of newest.
	mu     sync.Mutex
	newest atomic.Pointer[revision]
}

// NewStore wraps a store. The other arguments are those of pluginset.NewDefiner.
func NewStore(st store.Store, installed *pluginset.Set, loadLua func(*entity.CustomPlugin) (*pdk.Plugin, error)) (*Store, error) {
	s := &Store{Store: st}
	s.Plugins = pluginset.NewDefiner(installed, loadLua).Following(s.current)
	return s, s.refresh()
}

type revision struct {
	at      store.Position
	defined *pluginset.Defined
}

// current returns the definitions of the newest revision that a transaction has seen.
func (s *Store) current() *pluginset.Defined {
	if r := s.newest.Load(); r != nil {
		return r.defined
	}
	return nil
}

// follow returns the definitions of a transaction that has written nothing, and makes them current unless it is an old one.
func (s *Store) follow(tx store.Tx) (*pluginset.Defined, error) {
	at := tx.Position()
	if r := s.newest.Load(); r != nil && r.at == at {
		return r.defined, nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	defined, err := Read(tx, s.Plugins.Definer(), s.current())
	if err != nil {
		return nil, err
	}

	r := s.newest.Load()
	isOld := r != nil && store.SameHistory(at, r.at) && at.Revision < r.at.Revision
	if !isOld {
		s.newest.Store(&revision{at, defined})
	}
	return defined, nil
}

func (s *Store) following(fn func(store.Tx) error) func(store.Tx) error {
	return func(tx store.Tx) error {
		if _, err := s.follow(tx); err != nil {
			return err
		}
		return fn(tx)
	}
}

// refresh makes the definitions of the newest revision that this process has seen current.
func (s *Store) refresh() error { return s.ViewCached(func(store.Tx) error { return nil }) }

// View implements store.Store.
func (s *Store) View(ctx context.Context, fn func(store.Tx) error) error {
	return s.Store.View(ctx, s.following(fn))
}

// ViewCached implements store.Store.
func (s *Store) ViewCached(fn func(store.Tx) error) error { return s.Store.ViewCached(s.following(fn)) }

// Update implements store.Store.
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	w := &write{s: s}
	return w.end(s.Store.Update(ctx, info, func(tx store.WriteTx) error {
		return w.run(ctx, tx, func() error { return fn(tx) })
	}))
}

// Load implements store.Store.
func (s *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	w := &write{s: s, isBulk: true}
	return w.end(s.Store.Load(ctx, info, func(tx store.BulkTx) error {
		load := &recordingLoad{tx, map[string]map[string][]byte{}}
		return w.run(ctx, mergedView{tx, load.merged}, func() error { return fn(load) })
	}))
}

// write is one call of Update or Load.
type write struct {
	s                  *Store
	isBulk, hasChanged bool
}

func (w *write) run(ctx context.Context, tx store.Tx, fn func() error) error {
	before, err := w.s.follow(tx)
	if err != nil {
		return err
	}
	if err := fn(); err != nil {
		return err
	}

	after, err := Read(tx, w.s.Plugins.Definer(), before)
	if err != nil || after == before {
		return err
	}
	w.hasChanged = true
	c := &check{s: w.s, tx: tx, before: before, after: after, isBulk: w.isBulk}
	return c.run(ctx)
}

// end makes what the write has committed current, before its client gets a response.
func (w *write) end(p store.Position, err error) (store.Position, error) {
	if err == nil && w.hasChanged {
		_ = w.s.refresh() // the write has succeeded, and the next transaction tries again
	}
	return p, err
}
