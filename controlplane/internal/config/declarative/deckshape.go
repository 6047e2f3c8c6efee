package declarative

import (
	"cmp"
	"slices"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file moves the entities of a dump to where decK's schema expects them. The document keeps its meaning.

var (
	// kindsWithDeckID are the kinds whose ID decK requires.
	kindsWithDeckID = []string{"certificates", "mtls_auth_credentials"}
	// deckCustomKinds are the kinds that decK has in keyCustomEntities.
	deckCustomKinds = []string{"degraphql_routes", "graphql_ratelimiting_cost_decorations"}
	// deckCredentialDefaults are the defaults that decK requires or does not fill in, by kind.
	deckCredentialDefaults = map[string]schema.Object{
		"jwt_secrets":        {"algorithm": "HS256"},
		"oauth2_credentials": {"client_type": "confidential", "hash_secret": false},
	}
	// deckGroupPluginFields are the fields that decK allows in a plugin below a consumer group.
	deckGroupPluginFields = []string{"config", "created_at", "id", "instance_name", "name", "partials", "tags"}
	// deckObjectReferences are the references that decK wants as objects, by kind.
	deckObjectReferences = map[string]string{
		"keys":                  "set",
		"routes":                "service",
		"upstreams":             "client_certificate",
		"mtls_auth_credentials": "ca_certificate",
	}
)

// deckShaper adds entities to a file. They must arrive before those that they refer to.
type deckShaper struct {
	file *DumpFile
	// groups, members and credentials wait for the consumer or group that they go below, by the reference to it.
	// groups and members hold references, and credentials the JSON of mTLS credentials.
	groups, members, credentials map[string][]string
	// memberships are those that stay at the top level.
	memberships []dumpedMembership
}

type dumpedMembership struct{ consumer, group, text string }

func newDeckShaper(file *DumpFile) *deckShaper {
	return &deckShaper{file: file, groups: map[string][]string{}, members: map[string][]string{}, credentials: map[string][]string{}}
}

func (s *deckShaper) add(e bulk.Dumped) (err error) {
	if field := deckObjectReferences[e.Kind]; field != "" {
		expandReference(e.Fields, field)
	}

	switch e.Kind {
	case kindMembers:
		return s.addMembership(e)
	case "mtls_auth_credentials":
		return s.addCredential(e)
	case "consumers":
		err = s.completeConsumer(e.Fields)
	case "consumer_groups":
		err = s.completeGroup(e.Fields)
	case entity.KindCustomPlugins:
		delete(e.Fields, "role") // the handler declares it
	case "key_sets":
		err = s.hoist(e.Fields, "keys", "set", nil)
	case "services":
		for _, kind := range deckCustomKinds {
			hoistErr := s.hoist(e.Fields, kind, "service", nil)
			err = cmp.Or(err, hoistErr)
		}
	}
	if err != nil {
		return err
	}

	if slices.Contains(deckCustomKinds, e.Kind) {
		return s.file.add(e.Kind, asCustomEntity(e.Kind, e.Fields))
	}
	return s.file.add(e.Kind, e.Fields)
}

// finish adds the lists whose order is known only at the end.
func (s *deckShaper) finish() error {
	slices.SortFunc(s.memberships, func(a, b dumpedMembership) int {
		return cmp.Or(cmp.Compare(a.consumer, b.consumer), cmp.Compare(a.group, b.group))
	})
	for _, m := range s.memberships {
		s.file.addJSON(kindMembers, []byte(m.text))
	}

	for _, kind := range deckCustomKinds {
		list := s.file.lists[kind]
		if list == nil {
			continue
		}
		delete(s.file.lists, kind)
		err := list.Drain(func(text []byte) error {
			s.file.addJSON(keyCustomEntities, text)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addMembership lists the group below the consumer, or else the consumer below the group. The nested form drops the
// membership's ID, which nothing refers to. It cannot hold tags, so a tagged membership stays at the top level.
func (s *deckShaper) addMembership(e bulk.Dumped) error {
	consumer := schema.GetString(e.Fields, "consumer")
	group := schema.GetString(e.Fields, "consumer_group")
	untagged := e.Fields["tags"] == nil

	switch {
	case untagged && !slices.Contains(e.Outside, "consumer"):
		s.groups[consumer] = append(s.groups[consumer], group)
	case untagged && !slices.Contains(e.Outside, "consumer_group"):
		s.members[group] = append(s.members[group], consumer)
	default:
		text, err := schema.EncodeJSON(e.Fields)
		s.memberships = append(s.memberships, dumpedMembership{consumer, group, string(text)})
		return err
	}
	return nil
}

// addCredential takes an mTLS credential that is not nested yet, as when it also refers to a CA.
func (s *deckShaper) addCredential(e bulk.Dumped) error {
	consumer := schema.GetString(e.Fields, "consumer")
	if consumer == "" || slices.Contains(e.Outside, "consumer") {
		return s.file.add(e.Kind, e.Fields)
	}

	delete(e.Fields, "consumer")
	text, err := schema.EncodeJSON(e.Fields)
	s.credentials[consumer] = append(s.credentials[consumer], string(text))
	return err
}

func (s *deckShaper) completeConsumer(consumer schema.Object) error {
	reference := referenceTo(consumer, "username")
	appendReferences(consumer, "groups", s.groups[reference], "name")

	for _, text := range s.credentials[reference] {
		credential, err := schema.DecodeObject([]byte(text))
		if err != nil {
			return err
		}
		appendEntity(consumer, "mtls_auth_credentials", credential)
	}

	for kind, defaults := range deckCredentialDefaults {
		for _, credential := range entitiesIn(consumer, kind) {
			fillDefaults(credential, defaults)
		}
	}
	return nil
}

func (s *deckShaper) completeGroup(group schema.Object) error {
	appendReferences(group, "consumers", s.members[referenceTo(group, "name")], "username")
	return s.hoist(group, "plugins", "consumer_group", func(plugin schema.Object) bool {
		return len(unknownFields(plugin, deckGroupPluginFields)) == 0
	})
}

// hoist moves the children of a kind to the top level, except those for which stays returns true. stays may be nil.
func (s *deckShaper) hoist(parent schema.Object, kind, field string, stays func(schema.Object) bool) error {
	reference := referenceTo(parent, "name")
	children := entitiesIn(parent, kind)
	delete(parent, kind)

	for _, child := range children {
		if reference == "" || (stays != nil && stays(child)) {
			appendEntity(parent, kind, child)
			continue
		}
		child[field] = reference
		if err := s.add(bulk.Dumped{Kind: kind, Fields: child}); err != nil {
			return err
		}
	}
	return nil
}

// referenceTo returns the name or ID by which a dump refers to an entity.
func referenceTo(e schema.Object, nameField string) string {
	name := schema.GetString(e, nameField)
	if _, err := uuid.Parse(name); name == "" || err == nil {
		return schema.GetString(e, "id")
	}
	return name
}

// expandReference turns the name or ID in a field into an object.
func expandReference(e schema.Object, field string) {
	if text, ok := e[field].(string); ok {
		e[field] = referenceObject(text, "name")
	}
}

func appendReferences(parent schema.Object, key string, references []string, nameField string) {
	slices.Sort(references)
	for _, text := range references {
		appendEntity(parent, key, referenceObject(text, nameField))
	}
}

func referenceObject(text, nameField string) schema.Object {
	if isID(text) {
		return schema.Object{"id": text}
	}
	return schema.Object{nameField: text}
}

func asCustomEntity(kind string, fields schema.Object) schema.Object {
	expandReference(fields, "service")
	entry := schema.Object{"type": kind, "fields": fields}
	if id := fields["id"]; id != nil {
		entry["id"] = id
		delete(fields, "id")
	}
	return entry
}

func entitiesIn(parent schema.Object, kind string) (entities []schema.Object) {
	list, _ := parent[kind].([]any)
	for _, e := range list {
		entities = append(entities, e.(schema.Object))
	}
	return entities
}

func appendEntity(parent schema.Object, kind string, e schema.Object) {
	list, _ := parent[kind].([]any)
	parent[kind] = append(list, e)
}
