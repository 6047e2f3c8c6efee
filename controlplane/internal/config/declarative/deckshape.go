package declarative

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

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
)

func shapeForDeck(document schema.Object) {
	hoist(document, "key_sets", "keys", "set", nil)
	hoist(document, "consumer_groups", "plugins", "consumer_group", func(plugin schema.Object) bool {
		return len(unknownFields(plugin, deckGroupPluginFields)) == 0
	})
	for _, kind := range deckCustomKinds {
		hoist(document, "services", kind, "service", nil)
		expandReferences(document, kind, "service")
		moveToCustomEntities(document, kind)
	}
	expandReferences(document, "keys", "set")
	expandReferences(document, "routes", "service")
	expandReferences(document, "upstreams", "client_certificate")
	expandReferences(document, "mtls_auth_credentials", "ca_certificate")

	consumers := indexByReference(document, "consumers", "username")
	nestMemberships(document, consumers)
	removeEntities(document, "mtls_auth_credentials", func(credential schema.Object) bool {
		consumer := consumers[schema.GetString(credential, "consumer")]
		if consumer != nil {
			delete(credential, "consumer")
			appendEntity(consumer, "mtls_auth_credentials", credential)
		}
		return consumer != nil
	})
	for _, consumer := range entitiesIn(document, "consumers") {
		for kind, defaults := range deckCredentialDefaults {
			for _, credential := range entitiesIn(consumer, kind) {
				fillDefaults(credential, defaults)
			}
		}
	}
}

// hoist moves the children of a kind to the top level, except those that stay, which may be nil.
func hoist(document schema.Object, parentKind, kind, field string, stays func(schema.Object) bool) {
	for _, parent := range entitiesIn(document, parentKind) {
		reference := schema.GetString(parent, "name")
		if reference == "" || uuid.Validate(reference) == nil {
			reference = schema.GetString(parent, "id")
		}
		removeEntities(parent, kind, func(child schema.Object) bool {
			if reference == "" || (stays != nil && stays(child)) {
				return false
			}
			child[field] = reference
			appendEntity(document, kind, child)
			return true
		})
	}
}

// expandReferences turns the names and IDs in a field into objects.
func expandReferences(document schema.Object, kind, field string) {
	for _, e := range entitiesIn(document, kind) {
		if text, ok := e[field].(string); ok {
			e[field] = referenceObject(text, "name")
		}
	}
}

func referenceObject(text, nameField string) schema.Object {
	if isID(text) {
		return schema.Object{"id": text}
	}
	return schema.Object{nameField: text}
}

func moveToCustomEntities(document schema.Object, kind string) {
	for _, fields := range entitiesIn(document, kind) {
		entry := schema.Object{"type": kind, "fields": fields}
		if id := fields["id"]; id != nil {
			entry["id"] = id
			delete(fields, "id")
		}
		appendEntity(document, keyCustomEntities, entry)
	}
	delete(document, kind)
}

// nestMemberships lists each consumer's groups below it, or else the consumer below the group. That has no place for a
// membership's ID, which nothing refers to, nor for its tags, with which it stays where it is.
func nestMemberships(document schema.Object, consumers map[string]schema.Object) {
	groups := indexByReference(document, "consumer_groups", "name")
	memberships, _ := document[kindMembers].([]any)
	slices.SortFunc(memberships, func(a, b any) int {
		x, y := a.(schema.Object), b.(schema.Object)
		return cmp.Or(
			cmp.Compare(schema.GetString(x, "consumer"), schema.GetString(y, "consumer")),
			cmp.Compare(schema.GetString(x, "consumer_group"), schema.GetString(y, "consumer_group")),
		)
	})
	removeEntities(document, kindMembers, func(membership schema.Object) bool {
		consumer := schema.GetString(membership, "consumer")
		group := schema.GetString(membership, "consumer_group")
		switch {
		case membership["tags"] != nil:
			return false
		case consumers[consumer] != nil:
			appendEntity(consumers[consumer], "groups", referenceObject(group, "name"))
		case groups[group] != nil:
			appendEntity(groups[group], "consumers", referenceObject(consumer, "username"))
		default:
			return false
		}
		return true
	})
}

// indexByReference returns the entities of a kind by their IDs, and by the names that a reference can have.
func indexByReference(document schema.Object, kind, nameField string) map[string]schema.Object {
	index := map[string]schema.Object{}
	for _, e := range entitiesIn(document, kind) {
		if name := schema.GetString(e, nameField); name != "" && !isID(name) {
			index[name] = e
		}
		if id := schema.GetString(e, "id"); id != "" {
			index[id] = e
		}
	}
	return index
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

// removeEntities calls take once for each entity of a list, and removes those for which it returns true.
func removeEntities(parent schema.Object, kind string, take func(schema.Object) bool) {
	entities := entitiesIn(parent, kind)
	delete(parent, kind)
	for _, e := range entities {
		if !take(e) {
			appendEntity(parent, kind, e)
		}
	}
}
