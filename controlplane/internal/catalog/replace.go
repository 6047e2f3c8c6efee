package catalog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// space is Kong's: a document gets the same ids from both.
var space = uuid.MustParse("fd02801f-0957-4a15-a55a-c8d9606f30b5") //nolint:gochecknoglobals // a constant

// Replace implements API.
func (c *Catalog) Replace(ctx context.Context, entities map[string][]schema.Object) (store.Position, error) {
	return c.replace(ctx, Objects(entities), schema.Declare)
}

// ReplaceStored is Replace for entities in their stored form, such as exported ones.
func (c *Catalog) ReplaceStored(ctx context.Context, entities map[string][]schema.Object) (store.Position, error) {
	return c.replace(ctx, Objects(entities), schema.DeclareStored)
}

// Declaration is what a document says.
type Declaration struct {
	// Workspace by its name, which is made in the same change set when there is none.
	Workspace string
	Entities  Declared
	// Stored tells that they are in their stored form, such as exported ones.
	Stored bool
	// Merge leaves as it is what is not declared. References may lead to it.
	Merge bool
	// AllFailures lifts the limits on how many refused entities a ReplaceError lists.
	AllFailures bool
}

func (d *Declaration) op() schema.Op {
	if d.Stored {
		return schema.DeclareStored
	}
	return schema.Declare
}

func (d *Declaration) info() store.Info {
	if d.Merge {
		return store.Info{Summary: "import into the configuration"}
	}
	return replaceInfo
}

// Outcome is what a Declare has done.
type Outcome struct {
	// Workspace is its id, for In.
	Workspace string
	Position  store.Position
	Tally
}

// Tally counts entities that differ from before.
type Tally struct{ Created, Updated, Deleted int }

func (t *Tally) count(before, after []byte) {
	switch {
	case after == nil:
		t.Deleted++
	case before == nil:
		t.Created++
	default:
		t.Updated++
	}
}

// Declare is Replace, or ReplaceStored, for a workspace by its name, and adds to what there
// is when d says so. A name that no workspace may have is a *schema.Violation.
func (c *Catalog) Declare(ctx context.Context, d Declaration) (out Outcome, err error) {
	if err := c.declarable(d.Entities); err != nil {
		return out, err
	}
	out.Position, err = c.load(ctx, d.info(), func(c *Catalog, tx store.BulkTx) error {
		if out.Workspace, err = c.ensureWorkspace(tx, d.Workspace); err != nil {
			return err
		}
		return c.in(out.Workspace).replaceAll(ctx, tx, &d, func(_, _ string, before, after []byte) error {
			out.count(before, after)
			return nil
		})
	})
	return out, err
}

// mostPreviewed is how many changes a Preview has, and mostPreviewedBytes of what size.
const (
	mostPreviewed      = 1000
	mostPreviewedBytes = 8 << 20
)

// Preview is what a Declare would change.
type Preview struct {
	Tally
	// Changes are the first of them, with what is there now in Before.
	Changes []store.Change
	size    int
}

// Add counts a change, and lists it while there is room. A nil body means absent.
func (p *Preview) Add(kind, id string, before, after []byte) {
	change := store.Change{Op: store.Put, Kind: kind, ID: id}
	if after == nil {
		change.Op = store.Delete
	}
	p.count(before, after)
	if p.size += len(before) + len(after); len(p.Changes) < mostPreviewed && p.size <= mostPreviewedBytes {
		change.Body, change.Before = bytes.Clone(after), bytes.Clone(before)
		p.Changes = append(p.Changes, change)
	}
}

// errPreviewed ends a change set that is not meant.
var errPreviewed = errors.New("previewed")

// Preview tells what Declare would change, and changes nothing. It refuses what Declare
// refuses.
func (c *Catalog) Preview(ctx context.Context, d Declaration) (*Preview, error) {
	if err := c.declarable(d.Entities); err != nil {
		return nil, err
	}
	out := &Preview{}
	_, err := c.load(ctx, d.info(), func(c *Catalog, tx store.BulkTx) error {
		id, err := c.ensureWorkspace(tx, d.Workspace)
		if err != nil {
			return err
		}
		if err := c.in(id).replaceAll(ctx, tx, &d, func(kind, id string, before, after []byte) error {
			out.Add(kind, id, before, after)
			return nil
		}); err != nil {
			return err
		}
		return errPreviewed
	})
	if !errors.Is(err, errPreviewed) {
		return nil, err
	}
	return out, nil
}

var replaceInfo = store.Info{Summary: "replace the configuration", RemovalIntended: true} //nolint:gochecknoglobals // a constant

func (c *Catalog) replace(ctx context.Context, entities Declared, op schema.Op) (store.Position, error) {
	if err := c.declarable(entities); err != nil {
		return store.Position{}, err
	}
	d := &Declaration{Entities: entities, Stored: op == schema.DeclareStored}
	return c.load(ctx, replaceInfo, func(c *Catalog, tx store.BulkTx) error {
		return c.replaceAll(ctx, tx, d, func(_, _ string, _, _ []byte) error { return nil })
	})
}

// declarable refuses kinds that are in no document.
func (c *Catalog) declarable(entities Declared) error {
	for _, name := range entities.Kinds() {
		if k := c.byName[name]; k == nil || k.local {
			return fmt.Errorf("entity type %s cannot be declared", name)
		}
	}
	return nil
}

// replaceAll calls changed for what differs from before.
func (c *Catalog) replaceAll(ctx context.Context, tx store.BulkTx, d *Declaration, changed func(kind, id string, before, after []byte) error) error {
	r := &replacing{c: c, tx: tx, op: d.op(), merges: d.Merge, allFailures: d.AllFailures, names: map[string]*names{}, added: map[string]bool{}, listed: map[string]bool{}, repeats: map[nameHash]int{}, partials: map[string]*pending{}, trustedBy: map[string]string{}}
	var kinds []string
	for _, k := range c.kinds {
		if k.local {
			continue
		}
		kinds = append(kinds, k.name)
		if err := r.identify(ctx, k, d.Entities); err != nil {
			return err
		}
	}
	// Those first for which others may have to be asked, and all of it done again.
	for _, first := range []bool{true, false} {
		for _, k := range c.kinds {
			if k.local || (k.mayTakeLong() || k.name == kindPartials) != first { // plugins need their partials
				continue
			}
			if err := r.processAll(ctx, k, d.Entities); err != nil {
				return err
			}
		}
		if r.later {
			return errLater
		}
	}
	if err := r.refreshStaying(); err != nil {
		return err
	}
	if err := r.settle(ctx); err != nil {
		return err
	}
	if len(r.failures) > 0 {
		return &ReplaceError{Failures: r.failures, Truncated: r.truncated}
	}
	d.Entities.Done()
	if r.merges {
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !r.added[kind] })
	}
	return tx.Merge(kinds, r.keep, changed)
}

// replacing is one Replace.
type replacing struct {
	c  *Catalog
	tx store.BulkTx
	op schema.Op
	// merges tells that what is not declared stays.
	merges bool
	// allFailures is Declaration.AllFailures.
	allFailures bool
	// names of the declared entities by kind.
	names    map[string]*names
	failures []Failure
	// failedText is the size of the entities in failures; truncated is set once there are more.
	failedText int
	truncated  bool
	// partials are the valid ones of the document, by id.
	partials map[string]*pending
	// trustedBy maps a CA certificate to a plugin of the document that lists it, by id.
	trustedBy map[string]string
	// repeats holds the next counter for the ids of identical entities without a name.
	repeats map[nameHash]int
	// regexExcess is by how much the regular expressions so far pass their allowance.
	regexExcess int
	// plugins that were processed, for checkOrdering, and those that settle has to look at.
	plugins orderings
	waiting []waiting
	// later tells that some entities have to be judged outside of the transaction.
	later bool
	// added are the kinds that there are entities of, listed the certificates that say which
	// names they have.
	added, listed map[string]bool
}

// identify gives each entity its id: the one that it says, the one that the store has for
// its name, or one made from its name. What has none gets it in process.
func (r *replacing) identify(ctx context.Context, k *kind, entities Declared) error {
	n := newNames(entities.Len(k.name))
	r.names[k.name] = n
	fields := []string{k.pk}
	for i := range k.uniques {
		fields = append(fields, k.uniques[i].name)
	}
	if k.name == kindCertificates && r.merges {
		fields = append(fields, fieldSNIs)
	}
	return entities.Each(k.name, func(i int, entity []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		in := schema.Peek(entity, fields...)
		id, _ := in[k.pk].(string)
		id = canonical(id)
		if in[fieldSNIs] != nil && id != "" {
			r.listed[id] = true
		}
		for j := range k.uniques {
			if id != "" {
				break
			}
			u := &k.uniques[j]
			value, ok := in[u.name].(string)
			if !ok || value == "" {
				continue
			}
			if stored, err := r.tx.Lookup(u.index, u.key(r.c.workspace, value)); err == nil {
				id = canonical(stored)
			} else if u.name == k.schema.EndpointKey && k.tuple == nil {
				id = r.vacant(k, cmp.Or(k.idName(in, in), value))
			}
			if id != "" && n.hasID(id) {
				if _, twice := n.find(u.name, value); !twice {
					id = r.vacant(k, "\x00"+value) // the other one had this name when it got its id
				}
			}
		}
		if id == "" {
			return nil
		}
		n.setID(i, id)
		for j := range k.uniques {
			if value, ok := in[k.uniques[j].name].(string); ok && value != "" {
				n.set(k.uniques[j].name, value, i)
			}
		}
		return nil
	})
}

// id is made for the workspace: those of the default one are what Kong makes.
func (r *replacing) id(k *kind, name string) string {
	if k.spaced && r.c.workspace != defaultWorkspace {
		name = r.c.workspace + "\x00" + name
	}
	return made(k, name)
}

// idName returns what Kong makes the id of a declared entity from, "" where it has nothing:
// the fields that are unique together, references as they are written, or the name. in has
// the references as ids, for entities that are nested in what they refer to.
func (k *kind) idName(given, in schema.Object) string {
	if len(k.schema.CacheKey) == 0 {
		name, _ := given[k.schema.EndpointKey].(string)
		return name
	}
	parts := []string{k.name, "*"}
	for _, field := range k.schema.CacheKey {
		f := k.schema.Field(field)
		v, said := given[field]
		switch text, isText := v.(string); {
		case f.Auto, f.Required && v == nil:
			return ""
		case isText:
			parts = append(parts, text)
		case v != nil:
			parts = append(parts, refID(in, field))
		case !said && !f.Extra: // a null is left out
			parts = append(parts, "")
		}
	}
	return strings.Join(parts, ":")
}

// made makes an id from what names an entity: the same document gives the same ids.
func made(k *kind, name string) string {
	return uuid.NewSHA1(uuid.NewSHA1(space, []byte(k.name)), []byte(name)).String()
}

// resolve finds what a reference leads to.
func (r *replacing) resolve(target *kind, ref any) (id string, ok bool) {
	if id, ok = r.declared(target, ref); !ok && r.merges {
		if stored, there := r.staying(target, ref); there {
			return stored, true
		}
	}
	return id, ok
}

// declared finds what a reference leads to among the declared entities.
func (r *replacing) declared(target *kind, ref any) (id string, ok bool) {
	n := r.names[target.name]
	switch ref := ref.(type) {
	case string:
		if id := canonical(ref); n.hasID(id) {
			return id, true
		}
		return n.find(target.schema.EndpointKey, ref)
	case schema.Object:
		if id, given := ref["id"].(string); given {
			id = canonical(id)
			return id, n.hasID(id)
		}
		for i := range target.uniques {
			if value, given := ref[target.uniques[i].name].(string); given {
				return n.find(target.uniques[i].name, value)
			}
		}
	}
	return "", false
}

// elsewhere is the error for what another workspace has: the id, or a value that
// workspaces share.
func (r *replacing) elsewhere(k *kind, id string, given, stored schema.Object) error {
	for i := range k.uniques {
		u := &k.uniques[i]
		if v := uniqueValue(given, u.name); u.everywhere && v != "" && v == uniqueValue(stored, u.name) {
			return uniqueViolation(schema.Object{u.name: v})
		}
	}
	return primaryKeyViolation(k.pk, id)
}

func describe(target *kind, ref any) (member, value string) {
	if o, ok := ref.(schema.Object); ok {
		for i := range target.uniques {
			if v, given := o[target.uniques[i].name].(string); given {
				return target.uniques[i].name, v
			}
		}
		return "id", ""
	}
	name := target.schema.EndpointKey
	if name == "" {
		name = "id"
	}
	return name, fmt.Sprint(ref)
}

// nameless makes an id for what has no name: from the fields that are unique together,
// as the store knows it, else from everything that it says and how often that was said.
func (r *replacing) nameless(k *kind, p *pending, in schema.Object) (string, error) {
	var name string
	if k.tuple != nil {
		key, err := k.tupleKey(r.c.workspace, in)
		if err != nil {
			return "", err
		}
		if stored, err := r.tx.Lookup(k.tupleIndex, key); err == nil && r.names[k.name].reserve(canonical(stored)) {
			return canonical(stored), nil
		}
		if name := k.idName(p.given, in); name != "" {
			id := r.id(k, name)
			if !r.kept(k, id) && r.names[k.name].reserve(id) {
				return id, nil
			}
			p.wanted = id
		}
		name = "tuple\x00" + key
	} else {
		if k.name == kindCertificates { // it is the same one with other names, or when it says none
			in = maps.Clone(in)
			delete(in, fieldSNIs)
		}
		b, err := schema.EncodeJSON(in)
		if err != nil {
			p.err = err
			return "", nil
		}
		name = "body\x00" + string(b)
	}
	key := hashOf(k.name, name)
	for n := r.repeats[key]; ; n++ {
		if id := r.id(k, fmt.Sprintf("%s\x00%d", name, n)); (k.tuple == nil || !r.kept(k, id)) && r.names[k.name].reserve(id) {
			if n > 0 {
				r.repeats[key] = n + 1
			}
			return id, nil
		}
	}
}

// unique refuses values that another declared entity has, or one that stays. wanted is the id
// that the entity would have if no other one had it, "" for its own.
func (r *replacing) unique(k *kind, o schema.Object, wanted string) error {
	n := r.names[k.name]
	id := k.id(o)
	for i := range k.uniques {
		u := &k.uniques[i]
		value := uniqueValue(o, u.name)
		if value == "" {
			continue
		}
		if n.take(u.name, value) {
			return declaredTwice(k, u.name, value)
		}
		if taken, err := r.taken(k, u, value, id); err != nil {
			return err
		} else if taken {
			return uniqueViolation(schema.Object{u.name: value})
		}
	}
	if n.take("", id) {
		return declaredTwice(k, k.pk, id)
	}
	if k.tuple != nil {
		tuple, err := k.tupleKey(r.c.workspace, o)
		if err != nil {
			return err
		}
		twice := n.take("\x00", tuple)
		if twice && wanted != "" {
			return declaredTwice(k, k.pk, wanted)
		}
		if !twice {
			if twice, err = r.tupleTaken(k, tuple, id); err != nil {
				return err
			}
		}
		if twice {
			return uniqueViolation(k.tupleFields(o))
		}
	}
	return nil
}

// taken tells whether an entity that stays has a value: one of another workspace, or one
// that a node wrote.
func (r *replacing) taken(k *kind, u *uniqueField, value, id string) (bool, error) {
	if !u.everywhere && !k.schema.Runtime && !r.merges {
		return false, nil
	}
	other, err := r.tx.Lookup(u.index, u.key(r.c.workspace, value))
	if err != nil || other == id || r.names[k.name].hasID(other) {
		return false, nil //nolint:nilerr // nobody has it
	}
	body, err := r.tx.Get(k.name, other)
	if err != nil {
		return false, err
	}
	mine, err := r.c.owns(k, body)
	return err == nil && (!mine || r.stays(k, body)), err
}

func declaredTwice(k *kind, field, value string) error {
	name := field
	if field == k.pk {
		name = "primary key"
	}
	return &Error{
		CodeUniqueViolation, "unique constraint violation",
		fmt.Sprintf("uniqueness violation: '%s' entity with %s set to '%s' already declared", k.name, name, value),
		schema.Object{field: value},
	}
}

// add takes an entity over. index is the one that was given for it.
func (r *replacing) add(k *kind, index int, id string, o schema.Object, body []byte) error {
	r.added[k.name] = true
	if k.name == kindPlugins {
		for _, ca := range linkedIDs(schema.Get(o, pathPluginCAs)) {
			r.trustedBy[ca] = id
		}
	}
	if len(r.failures) == 0 { // else nothing is written
		indexes, err := k.indexes(o)
		if err != nil {
			return err
		}
		if err := r.tx.Add(k.name, id, body, indexes); err != nil {
			return err
		}
	}
	names, ok := o[fieldSNIs].([]any)
	if k.name != kindCertificates || !ok {
		return nil
	}
	// The names of a certificate are entities of their own, which may be declared too.
	snis := r.c.byName[kindSNIs]
	for _, n := range names {
		name, _ := n.(string)
		if _, declared := r.names[snis.name].find("name", name); declared {
			continue
		}
		id := r.vacant(snis, name)
		if stored, err := r.tx.Lookup(snis.name+".name", snis.unique("name").key(r.c.workspace, name)); err == nil {
			id = canonical(stored)
		}
		stored, err := snis.load(r.tx, id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		if stored != nil && !snis.in(stored, r.c.workspace) {
			r.fail(k, index, o, uniqueViolation(schema.Object{"name": name}))
			continue
		}
		if other, yes := r.anothers(stored, k.id(o)); yes {
			r.fail(k, index, o, nameTaken(name, other))
			continue
		}
		in := schema.Object{"id": id, "name": name, "certificate": schema.Object{"id": k.id(o)}}
		if r.merges && stored != nil {
			in["tags"] = stored["tags"] // of which a list of names says nothing
		}
		s, err := snis.schema.Process(in, schema.Declare, stored)
		if err != nil {
			return err
		}
		r.c.place(snis, s)
		if err := r.unique(snis, s, ""); err != nil {
			r.fail(k, index, o, err)
			continue
		}
		body, err := snis.schema.Encode(s)
		if err != nil {
			return err
		}
		if err := r.add(snis, index, id, s, body); err != nil {
			return err
		}
	}
	return nil
}

// keep tells whether an entity that was not declared stays: one of another workspace does.
func (r *replacing) keep(kind, id string, body []byte) (bool, error) {
	k := r.c.byName[kind]
	mine, err := r.c.owns(k, body)
	if err != nil || !mine || r.stays(k, body) {
		return true, err
	}
	if plugin, trusted := r.trustedBy[id]; trusted && kind == kindCACertificates {
		return false, stillReferenced(k, id, kindPlugins, plugin)
	}
	return false, r.c.elsewhereReferenced(r.tx, k, id)
}

// stays tells whether an entity that was not declared stays: one that a node wrote does,
// as long as what it refers to is declared, and all do when the rest is merged in.
func (r *replacing) stays(k *kind, body []byte) bool {
	if r.merges {
		return true
	}
	if !k.schema.Runtime {
		return false
	}
	o, err := k.schema.Decode(body)
	if err != nil {
		return false
	}
	for _, ref := range k.foreign {
		if id := refID(o, ref.field); id != "" && !r.names[ref.target.name].made(id) {
			return false
		}
	}
	return true
}
