package isolation

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
)

const (
	kindPlugins   = "plugins"
	kindServices  = "services"
	kindBackends  = "route_backends"
	kindMirrors   = "route_mirrors"
	kindUpstreams = "upstreams"
	kindTargets   = "targets"
	kindFilters   = "filter_chains"
)

// routingKinds are the kinds besides plugins that decide where a request goes, and who sees it.
var routingKinds = []string{kindRoutes, kindServices, kindBackends, kindMirrors, kindUpstreams, kindTargets, kindFilters}

// Shapes reports whether a [Workspace] depends on the entities of a kind.
func Shapes(kind string) bool {
	return kind == kindPlugins || kind == entity.Vaults.Kind() || slices.Contains(routingKinds, kind)
}

// member is an entity of a Workspace.
type member struct {
	entityKey
	fields schema.Object
	name   string
	// route, service and consumer are the IDs that the entity refers to, or "".
	route, service, consumer string
	disabled                 bool

	// reserved means that only an operator could have written the plugin.
	reserved bool
	// bundled is nil for a custom plugin.
	bundled *pdk.Plugin
	config  *chain.Config[*member]
	sends   flow.Destination
	access  flow.Access
}

// parent returns the ID of the member's route, service or upstream, or "".
func (m *member) parent() string {
	return cmp.Or(m.route, m.service, schema.GetString(m.fields, "upstream.id"))
}

func (m *member) String() string { return describe(m.entityKey, m.name) }

// describe returns a text such as "plugin cors (ID)".
func describe(key entityKey, name string) string {
	noun := strings.ReplaceAll(strings.TrimSuffix(key.kind, "s"), "_", " ")
	if name == "" {
		return noun + " " + key.id
	}
	return fmt.Sprintf("%s %s (%s)", noun, name, key.id)
}

// values returns the fields that are set, in a comparable form.
func (m *member) values(paths ...string) string {
	var text []byte
	for _, path := range paths {
		if v := schema.Get(m.fields, path); v != nil {
			text, _ = schema.AppendJSON(append(text, path...), v) // it was decoded from JSON
		}
	}
	return string(text)
}

// Workspace holds the entities that decide what a workspace's plugins apply to, and where their secrets go.
type Workspace struct {
	limits

	id      string
	kinds   *entity.Kinds
	bundled *pluginset.Set
	// members is keyed by kind and ID.
	members map[string]map[string]*member
	// hasReserved means that there is an operator's plugin. Otherwise members is incomplete.
	hasReserved bool
}

// ReadWorkspace reads the workspace with an ID, which is "" for the default one. The bodies of overlay take
// the place of the stored ones.
func ReadWorkspace(tx store.Tx, kinds *entity.Kinds, plugins *pluginset.Set, id string, overlay []store.Change) (*Workspace, error) {
	w := &Workspace{id: id, kinds: kinds, bundled: plugins.Bundled(), members: map[string]map[string]*member{}}
	if err := w.read(tx, entity.Vaults.Kind(), overlay); err != nil {
		return nil, err
	}
	for _, vault := range w.members[entity.Vaults.Kind()] {
		w.vaults = append(w.vaults, schema.GetString(vault.fields, "prefix"))
	}
	if err := w.read(tx, kindPlugins, overlay); err != nil || !w.hasReserved {
		return w, err
	}
	for _, kind := range routingKinds {
		if err := w.read(tx, kind, overlay); err != nil {
			return nil, err
		}
	}
	return w, nil
}

func (w *Workspace) read(tx store.Tx, kind string, overlay []store.Change) error {
	if w.kinds.ByKind(kind) == nil {
		return nil
	}

	w.members[kind] = map[string]*member{}
	ids, err := w.storedIDs(tx, kind)
	if err != nil {
		return fmt.Errorf("list %s: %w", kind, err)
	}

	for _, id := range ids {
		body, err := tx.Get(kind, id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("read %s %s: %w", kind, id, err)
		}
		if err := w.put(entityKey{kind, id}, body); err != nil {
			return err
		}
	}

	for _, c := range overlay {
		if c.Kind != kind {
			continue
		}
		if err := w.put(entityKey{kind, c.ID}, c.Body); err != nil {
			return err
		}
	}
	return nil
}

// storedIDs lists the IDs of a kind from the catalog's index by workspace. The index omits the default workspace,
// so for that workspace storedIDs returns all IDs.
func (w *Workspace) storedIDs(tx store.Tx, kind string) (ids []string, err error) {
	add := func(id string) bool {
		ids = append(ids, strings.Clone(id))
		return true
	}
	if w.id == "" {
		err = tx.List(kind, "", math.MaxInt, func(id string, _ []byte) bool { return add(id) })
	} else {
		err = tx.Scan(kind+"."+schema.WorkspaceID, w.id, "", math.MaxInt, add)
	}
	return ids, err
}

// put replaces an entity, or removes it if body is nil.
func (w *Workspace) put(key entityKey, body []byte) error {
	byID := w.members[key.kind]
	delete(byID, key.id)
	if byID == nil || body == nil {
		return nil
	}

	s := w.kinds.ByKind(key.kind).Schema
	o, err := s.Decode(body)
	if err != nil {
		return fmt.Errorf("read %s %s: %w", key.kind, key.id, err)
	}
	if schema.GetString(o, schema.WorkspaceID) != w.id {
		return nil
	}

	m := &member{
		entityKey: key,
		fields:    o,
		name:      schema.GetString(o, "name"),
		disabled:  o["enabled"] == false,
		route:     schema.GetString(o, "route.id"),
		service:   schema.GetString(o, "service.id"),
		consumer:  schema.GetString(o, "consumer.id"),
	}

	if key.kind == kindPlugins {
		w.classifyPlugin(s, m)
	}
	byID[key.id] = m
	return nil
}

func (w *Workspace) classifyPlugin(s *schema.Schema, p *member) {
	p.reserved = w.checkFields(s, p.fields) != nil
	rules := flow.Rules{Plugins: w.bundled, Schema: s}
	p.bundled = rules.Bundled(p.name)
	p.config = chain.DescribeStored(p, p.bundled, p.fields)
	p.access = rules.AccessOf(p.fields)
	p.sends = flow.Nowhere
	if p.reserved && !slices.Contains(stringsAt(p.fields, "tags"), flow.SharedTag) {
		p.sends = rules.DestinationOf(p.fields, func(reference string) bool { return w.checkReference("", reference) != nil })
	}
	w.hasReserved = w.hasReserved || p.reserved
}

func stringsAt(o schema.Object, path string) (out []string) {
	list, _ := schema.Get(o, path).([]any)
	for _, element := range list {
		out = append(out, fmt.Sprint(element))
	}
	return out
}
