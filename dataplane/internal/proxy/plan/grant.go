package plan

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ErrRevoked is wrapped by the errors of [Grant.Check].
var ErrRevoked = errors.New("access was revoked")

// Replaced returns a channel that is closed when another plan becomes active.
func (p *Plan) Replaced() <-chan struct{} { return p.replaced }

// activate makes p the active plan.
func (b *Builder) activate(p *Plan) {
	p.replaced = make(chan struct{})
	p.active = &b.current
	p.Generation = new(pluginhost.Generation)
	if b.options.Host != nil {
		p.Generation = b.options.Host.NextGeneration()
	}

	old := b.current.Swap(p)
	if old != nil {
		close(old.replaced)
	}
}

// Grant follows the stored consumer and credential that admitted a request through later plans. It refers only to the
// plan of its last check, and is safe for concurrent use.
type Grant struct {
	mu        sync.Mutex
	workspace string
	admitted  admittedView
	consumer  *entity.Consumer // nil if it is not stored
	// credential is an entity of the given kind, or nil if it is not stored or has expired.
	credential any
	kind       *tableSchema
	owner      string // ID of the credential's consumer
	secret     string
}

// Grant returns the Grant for an authentication under p. It keeps none of c's strings.
func (p *Plan) Grant(workspace string, consumer *entity.Consumer, c pdk.Credential) *Grant {
	g := &Grant{workspace: workspace, secret: strings.Clone(c.Secret)}
	g.admitted.source = p.viewOrEmpty(workspace)
	if consumer != nil {
		g.consumer, _ = p.byID(entity.Consumers, workspace, consumer.ID).(*entity.Consumer)
	}

	for _, t := range p.tables {
		stored := p.byID(t.schema.def, workspace, c.ID)
		if stored == nil {
			continue
		}
		namedByID := c.Entity == nil && ownerOf(stored) != "" // as sessions and Lua plugins do
		if namedByID || stored == c.Entity {
			g.credential = stored
			g.kind = t.schema
			g.owner = ownerOf(stored)
		}
	}

	return g
}

// Check returns an error if p revokes the grant. It may have to hash a password.
func (g *Grant) Check(p *Plan) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := g.follow(p); err != nil {
		return err
	}
	g.admitted.source = p.viewOrEmpty(g.workspace)
	return nil
}

// follow moves the grant to the versions of its entities in p.
func (g *Grant) follow(p *Plan) error {
	if g.consumer != nil {
		current := g.findConsumer(p)
		if current == nil {
			return fmt.Errorf("%w: the consumer was deleted", ErrRevoked)
		}
		if g.owner == g.consumer.ID {
			g.owner = current.ID
		}
		g.consumer = current
	}

	if g.credential == nil {
		return nil
	}

	versions := g.versionsIn(p, g.kind, g.credential)
	for _, current := range versions {
		sameOwner := current == g.credential || ownerOf(current) == g.owner
		if sameOwner && !g.isRevokedBy(p, current) {
			g.credential = current
			return nil
		}
	}

	switch {
	case len(versions) > 0:
		return fmt.Errorf("%w: the credential was changed", ErrRevoked)
	case hasExpired(g.credential): // the control plane removed it after its TTL
		g.credential = nil
		return nil
	}
	return fmt.Errorf("%w: the credential was deleted", ErrRevoked)
}

// findConsumer returns the consumer in p that has the same ID or the same names, or nil.
func (g *Grant) findConsumer(p *Plan) *entity.Consumer {
	t := p.tables[entity.Consumers.Kind()]
	if t == nil {
		return nil
	}
	for _, v := range g.versionsIn(p, t.schema, g.consumer) {
		if c := v.(*entity.Consumer); c.ID == g.consumer.ID || sameContent(c, g.consumer) {
			return c
		}
	}
	return nil
}

// versionsIn returns the entities of p that have the ID or a key of old. A file that is loaded into another
// store may get other IDs.
func (g *Grant) versionsIn(p *Plan, kind *tableSchema, old any) []any {
	found := []any{p.byID(kind.def, g.workspace, kind.id.text(old))}
	for _, key := range kind.keys {
		found = append(found, p.byKey(kind.def, g.workspace, key.name, key.text(old)))
	}
	return slices.Compact(slices.DeleteFunc(found, func(v any) bool { return v == nil }))
}

func (g *Grant) isRevokedBy(p *Plan, current any) bool {
	if c, ok := current.(pdk.RevocableCredential); ok {
		return c.Revokes(pdk.Admission{
			Previous: g.credential,
			Secret:   g.secret,
			Then:     &g.admitted,
			Last:     g.admitted.source,
			Now:      p.viewOrEmpty(g.workspace),
		})
	}
	return current != g.credential && !sameContent(current, g.credential)
}

// sameContent reports whether two entities of one kind differ only in their metadata and consumer.
func sameContent(a, b any) bool {
	x, y := fieldsOf(a), fieldsOf(b)
	for _, name := range [...]string{"id", "consumer", "tags", "created_at", "updated_at", "expires_at"} {
		delete(x, name)
		delete(y, name)
	}
	return reflect.DeepEqual(x, y)
}

func ownerOf(credential any) string {
	ref, _ := fieldsOf(credential)["consumer"].(*entity.Ref)
	return entity.RefID(ref)
}

func hasExpired(credential any) bool {
	at, _ := fieldsOf(credential)["expires_at"].(float64)
	return at > 0 && float64(time.Now().UnixMilli()) >= at*1000
}

// fieldsOf returns the fields of an entity by their JSON names.
func fieldsOf(e any) map[string]any {
	fields := map[string]any{}
	for f, value := range reflect.ValueOf(e).Elem().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name != "" && name != "-" {
			fields[name] = value.Interface()
		}
	}
	return fields
}
