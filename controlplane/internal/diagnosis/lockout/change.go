package lockout

import (
	"time"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	kindRoutes, kindServices, kindBackends, kindPlugins = "routes", "services", "route_backends", "plugins"
	kindConsumers, kindGroups, kindMembers              = "consumers", "consumer_groups", "consumer_group_consumers"

	fieldRoute, fieldService, fieldConsumer, fieldGroup = "route", "service", "consumer", "consumer_group"
)

// The bounds on the changes of consumers that a Filter keeps. A large file mostly has new ones, which rarely matter.
const (
	maxCreations = 20_000
	maxEdits     = 250_000
)

// Filter selects the changes of a large document that a Draft needs.
type Filter struct {
	judge            *Judge
	creations, edits int
}

// NewFilter returns a filter for one document. That of a nil Judge keeps nothing.
func (j *Judge) NewFilter() *Filter { return &Filter{judge: j} }

// Keep reports whether to keep a change. before is nil for a new entity.
func (f *Filter) Keep(kind string, before []byte) bool {
	if f.judge == nil {
		return false
	}
	if !f.judge.describesCallers(kind) {
		return describesRoutes(kind) || entity.DefinesPlugins(kind)
	}

	if before == nil {
		f.creations++
	} else {
		f.edits++
	}
	return (before == nil && f.creations <= maxCreations) || (before != nil && f.edits <= maxEdits)
}

// IsTruncated reports whether the filter has dropped a change for its bounds.
func (f *Filter) IsTruncated() bool { return f.creations > maxCreations || f.edits > maxEdits }

func describesRoutes(kind string) bool {
	return kind == kindRoutes || kind == kindServices || kind == kindBackends || kind == kindPlugins
}

func (j *Judge) describesCallers(kind string) bool {
	return kind == kindConsumers || kind == kindGroups || kind == kindMembers || j.credentials[kind] != nil || j.isAccessGroup(kind)
}

// isAccessGroup reports whether a kind puts consumers in the groups of an access list.
func (j *Judge) isAccessGroup(kind string) bool {
	return kind != kindMembers && j.o.Plugins.DeclaredEntity(kind).Traits.GroupField != ""
}

// ref identifies an entity.
type ref struct{ kind, id string }

// link identifies the entities of a kind whose field refers to a parent. Global plugins have no field, and a workspace as their parent.
type link struct{ kind, field, parent string }

func (l link) isOfCaller() bool { return l.field == fieldConsumer || l.field == fieldGroup }

// change indexes the changes that matter. The zero value has none.
type change struct {
	list       []store.Change
	workspaces map[string]bool
	// bodies has nil for a deleted entity.
	bodies map[ref][]byte
	// links has the IDs that a link gains or keeps. It has an entry for each link that changes.
	links map[link][]string
	// usernames has the IDs of the written consumers, by workspace and username.
	usernames map[[2]string]string
	// losses has the credentials that stop proving their consumer, by its ID.
	losses map[string][]loss
}

// loss is a credential that is deleted, gets another secret, expires sooner, or goes to another consumer.
type loss struct {
	def *entity.Def
	id  string
	// heir is the ID of the consumer that has its secret after the change, or "".
	heir      string
	isDeleted bool
	// expiresAt is a Unix time until which it still proves its consumer, or 0.
	expiresAt int64
}

func (l *loss) fate() string {
	switch {
	case l.expiresAt != 0:
		return "expires " + formatTime(l.expiresAt)
	case l.isDeleted:
		return "is deleted"
	}
	return "is changed"
}

// isDeferred reports whether the consumer still has time to replace the credential.
func (l *loss) isDeferred() bool { return l.expiresAt > time.Now().Unix() }

func (j *Judge) indexChanges(d Draft) *change {
	c := &change{
		workspaces: map[string]bool{},
		bodies:     map[ref][]byte{},
		links:      map[link][]string{},
		usernames:  map[[2]string]string{},
		losses:     map[string][]loss{},
	}
	for _, one := range d.Changes {
		if describesRoutes(one.Kind) || j.describesCallers(one.Kind) {
			c.add(one, d.Readers)
		}
	}
	j.findLosses(c)
	return c
}

func (c *change) add(one store.Change, readers map[string]Reader) {
	workspace := workspaceOf(eitherBody(one))
	if _, exists := readers[workspace]; !exists { // a new workspace has no callers
		return
	}

	c.list = append(c.list, one)
	c.workspaces[workspace] = true
	c.bodies[ref{one.Kind, one.ID}] = one.Body
	for _, l := range linksOf(one.Kind, one.Before) {
		if _, isKnown := c.links[l]; !isKnown {
			c.links[l] = nil
		}
	}
	for _, l := range linksOf(one.Kind, one.Body) {
		c.links[l] = append(c.links[l], one.ID)
	}

	if one.Kind == kindConsumers && one.Body != nil {
		c.usernames[[2]string{workspace, textAt(one.Body, "username")}] = one.ID
	}
}

func linksOf(kind string, body []byte) (links []link) {
	if body == nil {
		return nil
	}

	for _, field := range [...]string{fieldRoute, fieldService, fieldConsumer, fieldGroup} {
		if parent := parentOf(body, field); parent != "" {
			links = append(links, link{kind, field, parent})
		}
	}
	if kind == kindPlugins && len(links) == 0 {
		links = append(links, link{kind: kind, parent: workspaceOf(body)})
	}
	return links
}

// findLosses compares credentials by their secrets, because a file may give the same one another ID or consumer.
func (j *Judge) findLosses(c *change) {
	bodies := map[secret][]byte{}
	for _, one := range c.list {
		if def := j.credentials[one.Kind]; def != nil && one.Body != nil {
			bodies[secretOf(def, one.Body)] = one.Body
		}
	}

	for _, one := range c.list {
		def := j.credentials[one.Kind]
		if def == nil || one.Before == nil {
			continue
		}

		l := loss{def: def, id: one.ID, isDeleted: one.Body == nil}
		var successor []byte
		if len(bodies) > 0 {
			successor = bodies[secretOf(def, one.Before)]
			l.heir = parentOf(successor, fieldConsumer)
		}

		owner := parentOf(one.Before, fieldConsumer)
		hasNewPassword := one.Body != nil && passwordOf(def, one.Before) != passwordOf(def, one.Body)
		if hasNewPassword && parentOf(one.Body, fieldConsumer) == owner {
			l.heir = ""
		}
		if l.heir == owner && expiresSooner(successor, one.Before) {
			l.heir = ""
			l.expiresAt = int64(expiryOf(successor))
		}
		if l.heir != owner {
			c.losses[owner] = append(c.losses[owner], l)
		}
	}
}

// expiryOf returns a Unix time, or 0 for an entity that does not expire.
func expiryOf(body []byte) float64 { return gjson.GetBytes(body, schema.ExpiresAt).Num }

func expiresSooner(body, earlier []byte) bool {
	return expiryOf(body) > 0 && (expiryOf(earlier) == 0 || expiryOf(body) < expiryOf(earlier))
}

// secret is what a client sends for a credential. algorithm is that of its signatures, if the credential sets one.
type secret struct{ kind, workspace, name, proof, algorithm string }

// secretOf leaves out a password, whose hash differs between two credentials that have the same one.
func secretOf(def *entity.Def, body []byte) secret {
	o, _ := schema.DecodeObject(body) // the catalog has encoded it
	s := secret{kind: def.Kind(), workspace: workspaceOf(body), algorithm: schema.GetString(o, "algorithm")}
	if key := def.Traits.APIKey; key != nil {
		s.proof = key.Hash(o)
		return s
	}

	s.name = schema.GetString(o, def.Schema.EndpointKey)
	if field := def.Traits.Proof(o); field != def.Traits.Password.Field {
		s.proof = schema.GetString(o, field)
	}
	return s
}

func passwordOf(def *entity.Def, body []byte) string {
	if def.Traits.Password.Field == "" {
		return ""
	}
	return textAt(body, def.Traits.Password.Field)
}

func eitherBody(c store.Change) []byte {
	if c.Body == nil {
		return c.Before
	}
	return c.Body
}

func textAt(body []byte, path string) string { return gjson.GetBytes(body, path).Str }

func parentOf(body []byte, field string) string { return textAt(body, field+".id") }

func workspaceOf(body []byte) string { return textAt(body, schema.WorkspaceID) }
