package denial

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// denialCheck applies one rule to the changes of a transaction: a request that is denied by a name stays
// denied when the entity is renamed, and the client is warned of any other change that lifts such a denial.
//
// The denial follows the entity, so that a client such as decK can update the plugin in a later request. A
// document is refused instead, because its next load would undo that.
type denialCheck struct {
	g      *Store
	tx     store.WriteTx
	client Client
	// isDocument means that the transaction is a bulk load, whose changes tx does not show.
	isDocument bool

	// changes are those of names that a plugin can deny, and byName indexes them.
	changes []*nameChange
	byName  map[entityName][]*nameChange
	// keyChanges are the renames of the names that entities have in paths.
	keyChanges []*nameChange
	// taken holds the new names of the renamed entities.
	taken            map[entityName]bool
	deletedConsumers map[string]bool
	// plugins holds the changed plugins by ID. A body is nil if it is absent or has no denials.
	plugins map[string]pluginChange
	// declares caches declaresDenials by plugin name.
	declares map[string]bool
}

type pluginChange struct {
	before, after []byte
	isUpdate      bool
}

func (g *Store) newDenialCheck(ctx context.Context, tx store.WriteTx) *denialCheck {
	return &denialCheck{
		g:                g,
		tx:               tx,
		client:           g.ClientOf(ctx),
		byName:           map[entityName][]*nameChange{},
		taken:            map[entityName]bool{},
		deletedConsumers: map[string]bool{},
		plugins:          map[string]pluginChange{},
		declares:         map[string]bool{},
	}
}

// note records the net change of an entity. It retains no argument.
func (d *denialCheck) note(kind, id string, before, after []byte) {
	k := d.g.Entities.Kinds.ByName[kind]
	if k == nil || bytes.Equal(before, after) {
		return
	}
	if kind == model.Plugins {
		d.plugins[strings.Clone(id)] = pluginChange{d.cloneIfDenies(before), d.cloneIfDenies(after), before != nil && after != nil}
	}
	if before == nil {
		return
	}
	if kind == model.Consumers && after == nil {
		d.deletedConsumers[strings.Clone(id)] = true
	}
	for _, change := range nameChangesOf(k, id, before, after) {
		d.noteName(change)
	}
}

func (d *denialCheck) noteName(c *nameChange) {
	if c.isRename() && c.field == c.k.Schema.EndpointKey {
		d.keyChanges = append(d.keyChanges, c)
	}
	// In a document, a deletion may be half of a rename. Elsewhere, only a group's deletion affects other entities.
	isPlainDeletion := c.deleted && !d.isDocument && c.target != targetGroup
	if c.noun(c.k) == "" || isPlainDeletion {
		return
	}
	d.changes = append(d.changes, c)
	d.byName[c.entityName] = append(d.byName[c.entityName], c)
	if c.isRename() {
		d.taken[entityName{c.workspace, c.target, c.newName}] = true
	}
}

func (d *denialCheck) cloneIfDenies(plugin []byte) []byte {
	if plugin == nil {
		return nil
	}
	if !hasCondition(plugin) && !d.declaresDenials(plugin) {
		return nil
	}
	return bytes.Clone(plugin)
}

func hasCondition(plugin []byte) bool { return bytes.Contains(plugin, []byte(`"condition":"`)) }

func (d *denialCheck) declaresDenials(plugin []byte) bool {
	name := gjson.GetBytes(plugin, "name").Str
	declares, known := d.declares[name]
	if !known {
		declares = declaresDenials(d.g.Entities.Kinds.ByName[model.Plugins].Schema.FieldsOf(schema.Object{"name": name}))
		d.declares[name] = declares
	}
	return declares
}

func (d *denialCheck) run() error {
	for _, c := range d.keyChanges {
		if err := d.g.Pin(d.tx, c.workspace, c.k.Schema.Collection(), c.name, c.id); err != nil {
			return err
		}
	}
	affected, err := d.affectedPlugins()
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(affected)) {
		if err := d.checkPlugin(id, affected[id]); err != nil {
			return err
		}
	}
	return nil
}

// affectedPlugins returns the plugins that may lose a denial, by ID. It scans a workspace's plugins only if a name has changed there.
func (d *denialCheck) affectedPlugins() (map[string]pluginChange, error) {
	affected := map[string]pluginChange{}
	for id, p := range d.plugins {
		mayDropName := p.isUpdate && p.before != nil
		mayMissRename := p.after != nil && len(d.changes) > 0
		if mayDropName || mayMissRename {
			affected[id] = p
		}
	}

	names := map[string][]string{} // by workspace
	for n := range d.byName {
		names[n.workspace] = append(names[n.workspace], n.name)
	}
	for workspace := range names {
		mayName := NameFilter(names[workspace])
		err := d.g.Entities.Kinds.ByName[model.Plugins].ListCandidates(d.tx, workspace, func(id string, body []byte) bool {
			if _, changed := d.plugins[id]; changed || !mayName(body) {
				return true
			}
			body = d.cloneIfDenies(body)
			if body != nil {
				affected[strings.Clone(id)] = pluginChange{body, body, true}
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return affected, nil
}

// deniedPlugin is one version of a plugin. It is empty if that has no denials.
type deniedPlugin struct {
	o       schema.Object
	denials []denial
	// names is the set of names in denials.
	names map[entityName]bool
}

func (d *denialCheck) decodePlugin(id string, body []byte) (p deniedPlugin, err error) {
	if body == nil {
		return p, nil
	}
	k := d.g.Entities.Kinds.ByName[model.Plugins]
	if p.o, err = k.Schema.Decode(body); err != nil {
		return p, fmt.Errorf("read plugin %s: %w", id, err)
	}
	p.denials = d.g.Rules.denialsOf(p.o)
	p.names = map[entityName]bool{}
	for _, denial := range p.denials {
		for _, name := range denial.names {
			p.names[entityName{k.Workspace(p.o), denial.target, name}] = true
		}
	}
	return p, nil
}

func (p *deniedPlugin) String() string { return fmt.Sprintf("plugin %v (%v)", p.o["name"], p.o["id"]) }

func (d *denialCheck) checkPlugin(id string, change pluginChange) error {
	before, err := d.decodePlugin(id, change.before)
	if err != nil {
		return err
	}
	after, err := d.decodePlugin(id, change.after)
	if err != nil {
		return err
	}

	if change.isUpdate && isEnforced(before.o) {
		if err := d.warnOfDropped(&before, &after); err != nil {
			return err
		}
	}

	// An old name may have passed to another entity, which the new version of the plugin means to deny.
	wasDenied := func(c *nameChange) bool {
		if change.isUpdate {
			return before.names[c.entityName]
		}
		return !d.taken[c.entityName]
	}

	var followed *nameChange
	for _, denial := range after.denials {
		d.warnOfPattern(&after, denial)
		for _, c := range d.missedChanges(&after, denial) {
			if !wasDenied(c) {
				continue
			}
			if !d.canFollow(denial, c) {
				if err := d.refuseOrWarn(&after, denial, c); err != nil {
					return err
				}
				continue
			}

			denial.follow(c.name, c.newName)
			d.client.Warn(fmt.Sprintf("%s: %s names the renamed %s, so it now names %q", &after, denial.path, c, schema.Shorten(c.newName)))
			followed = c
		}
	}

	if followed == nil {
		return nil
	}
	return d.savePlugin(&after, followed)
}

// missedChanges returns the changes of entities whose old name a denial has, but not their new one.
func (d *denialCheck) missedChanges(p *deniedPlugin, denial denial) (missed []*nameChange) {
	workspace := d.g.Entities.Kinds.ByName[model.Plugins].Workspace(p.o)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(denial.names))) {
		for _, c := range d.byName[entityName{workspace, denial.target, name}] {
			isStillDenied := c.newName != "" && slices.Contains(denial.names, c.newName)
			if !isStillDenied && !d.deletedConsumers[c.consumer] {
				missed = append(missed, c)
			}
		}
	}
	return missed
}

func (d *denialCheck) canFollow(denial denial, c *nameChange) bool {
	return !d.isDocument && denial.follow != nil && c.isRename() && c.newName != ""
}

func (d *denialCheck) refuseOrWarn(p *deniedPlugin, denial denial, c *nameChange) error {
	if !isEnforced(p.o) {
		return nil
	}

	place := denial.path + " of " + p.String()
	switch {
	case c.isLabel():
		d.client.Warn(fmt.Sprintf("consumer %s leaves the %s, which lifts its denial by %s", c.consumer, c, place))
	case c.deleted:
		d.client.Warn(fmt.Sprintf("the %s is deleted, so %s does not deny what takes its place under another name", c, place))
	case d.client.Unattended: // a file must not keep the gateway from starting
		d.client.Warn(fmt.Sprintf("renaming the %s lifts its denial by %s", c, place))
	default:
		return c.refusal(fmt.Sprintf("renaming the %s would lift its denial by %s: add the new name there, or remove the old one", c, place))
	}
	return nil
}

func (c *nameChange) refusal(reason string) error {
	refused := &reject.Error{Code: reject.CodeSchemaViolation, Name: "schema violation", Message: reason, Fields: schema.Object{c.field: reason}}
	return &store.EntityError{Kind: c.k.Name, ID: c.id, Field: c.field, Err: refused}
}

func (d *denialCheck) savePlugin(p *deniedPlugin, cause *nameChange) error {
	k := d.g.Entities.Kinds.ByName[model.Plugins]
	in := schema.Clone(p.o)
	delete(in, schema.WorkspaceID)
	if _, err := k.Schema.Process(in, schema.DeclareStored, nil); err != nil { // its text may quote a secret
		return cause.refusal(fmt.Sprintf("%s denies the %s, and would be invalid with the new name: change the plugin first", p, cause))
	}
	p.o["updated_at"] = d.g.Entities.Now().Unix()
	return k.Put(d.tx, p.o)
}

// warnOfPattern reports a rename that a condition may depend on without spelling out the name.
func (d *denialCheck) warnOfPattern(p *deniedPlugin, denial denial) {
	if denial.path != fieldCondition || !isEnforced(p.o) {
		return
	}
	workspace := d.g.Entities.Kinds.ByName[model.Plugins].Workspace(p.o)
	i := slices.IndexFunc(d.changes, func(c *nameChange) bool {
		return c.isRename() && c.workspace == workspace && c.target == denial.target && !slices.Contains(denial.names, c.newName)
	})
	if i >= 0 {
		d.client.Warn(fmt.Sprintf("renaming the %s may lift a denial: the condition of %s tests such names", d.changes[i], p))
	}
}

// warnOfDropped reports the entities that an update of a plugin no longer denies.
func (d *denialCheck) warnOfDropped(before, after *deniedPlugin) error {
	workspace := d.g.Entities.Kinds.ByName[model.Plugins].Workspace(before.o)
	for _, denial := range before.denials {
		for _, name := range denial.names {
			old := entityName{workspace, denial.target, name}
			current, changed := d.currentName(old)
			keepsOldName := changed && after.names[old] // missedChanges handles this case
			isKept := after.names[current] || keepsOldName
			if isKept && isEnforced(after.o) {
				continue
			}
			if changed && current.name == "" { // the entity was deleted, or has no name now
				continue
			}

			exists, err := isInUse(d.g.Entities, d.tx, old)
			if err != nil {
				return err
			}

			if exists || changed {
				kind, _, _ := strings.Cut(denial.target, ".")
				lifted := current.describe(d.g.Entities.Kinds.ByName[kind])
				d.client.Warn(fmt.Sprintf("%s: %s no longer applies to the %s, which lifts a denial or limit", before, denial.path, lifted))
			}
		}
	}

	return nil
}

// currentName returns what the entity that had a name before the transaction is called now.
func (d *denialCheck) currentName(n entityName) (_ entityName, changed bool) {
	changes := d.byName[n]
	if len(changes) == 0 || changes[0].isLabel() {
		return n, false
	}
	n.name = changes[0].newName
	return n, true
}
