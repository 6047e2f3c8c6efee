package rest

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// entityAliases returns the id and the name of the first entity in a path, so that a negative rule
// matches either.
func (c *Call) entityAliases(path []string) (access.Aliases, error) {
	switch {
	case len(path) < 2:
		return access.Aliases{}, nil
	case path[0] == "admin-tokens":
		return accessAliases(path[1], c.tokenAliases)
	case path[0] == "admins" || path[0] == "groups":
		return c.realmAliases(access.DefaultWorkspace, path[0], path[1])
	case path[0] == "rbac" && len(path) > 2:
		return c.realmAliases(cmp.Or(c.WorkspaceName, access.DefaultWorkspace), path[1], path[2])
	}

	def := c.server.o.Kinds.ByCollection(path[0])
	if def == nil {
		return access.Aliases{}, nil
	}

	o, err := c.Catalog().Get(c.Ctx, def, ParseKey(path[1]), catalog.Scope{})
	if _, isClientError := ClientErrorResponse(err); isClientError {
		return access.Aliases{}, nil // the endpoint will report the error
	}
	return aliasesOf(def, o), err
}

// addChildAliases sets attrs.ChildAliases to the aliases of the second entity in a path. attrs.Aliases must be set.
func (c *Call) addChildAliases(attrs *access.Attributes) error {
	pattern := SplitPath(c.Pattern)
	if len(pattern) <= access.ChildKeyIndex || len(attrs.Aliases.Names) == 0 {
		return nil
	}

	parent := c.server.o.Kinds.ByCollection(pattern[0])
	def := c.server.o.Kinds.ByKind(strings.Trim(pattern[access.ChildKeyIndex], "{}"))
	if parent == nil || def == nil {
		return nil
	}

	var scope catalog.Scope // some names, such as those of targets, are unique only under their parent
	for i := range def.Schema.Fields {
		if f := &def.Schema.Fields[i]; f.Type == schema.Foreign && f.Reference == parent.Kind() {
			scope = catalog.Scope{Field: f.Name, ParentID: attrs.Aliases.Names[0]}
			break // the first such field has the nested path
		}
	}

	o, err := c.Catalog().Get(c.Ctx, def, ParseKey(attrs.Path[access.ChildKeyIndex]), scope)
	if _, isClientError := ClientErrorResponse(err); isClientError {
		return nil
	}

	attrs.ChildAliases = aliasesOf(def, o)
	return err
}

// aliasesOf returns an entity's id and names. The name of a hashed API key is its hash.
func aliasesOf(def *entity.Def, o schema.Object) access.Aliases {
	name, _ := o[def.Schema.EndpointKey].(string)
	aliases := []string{schema.GetString(o, "id"), cmp.Or(name, schema.GetString(o, "key_hash"))}
	if pair := def.Schema.CacheKey; len(pair) == 2 { // a parent, and a name under it, such as an ACL's group
		aliases = append(aliases, schema.GetString(o, pair[0]), schema.GetString(o, pair[1]))
	}
	if def.Kind() == entity.Certificates.Kind() {
		snis, _ := o["snis"].([]any)
		for _, sni := range snis {
			aliases = append(aliases, fmt.Sprint(sni))
		}
	}
	return access.Aliases{Names: aliases, HashKey: def.HashKey}
}

// accessAliases returns the ids and names that find yields for key. It looks the key up both as given
// and as a lowercase UUID, because endpoints differ in which they use.
func accessAliases(key string, find func(string) ([]string, error)) (all access.Aliases, _ error) {
	keys := []string{key}
	if id := ParseKey(key).ID; id != "" && id != key {
		keys = append(keys, id)
	}
	for _, k := range keys {
		found, err := find(k)
		if err != nil && !errors.Is(err, access.ErrNotFound) && !errors.Is(err, access.ErrNoWorkspace) {
			return access.Aliases{}, err
		}
		all.Names = append(all.Names, found...)
	}
	return all, nil
}

func (c *Call) tokenAliases(key string) ([]string, error) {
	t, err := c.server.o.Tokens.Token(c.Ctx, key)
	if err != nil {
		return nil, err
	}
	return []string{t.ID, t.Name}, nil
}

// realmAliases returns the keys of a workspace's user, role, admin or group.
func (c *Call) realmAliases(workspace, collection, key string) (access.Aliases, error) {
	return accessAliases(key, func(key string) (found []string, err error) {
		err = c.server.o.Tokens.View(c.Ctx, workspace, func(r *access.Realm) error {
			found, err = recordAliases(r, collection, key)
			return err
		})
		return found, err
	})
}

func recordAliases(r *access.Realm, collection, key string) ([]string, error) {
	switch collection {
	case "admins":
		admin, err := r.Admin(key)
		if err != nil {
			return nil, err
		}
		return []string{admin.ID, admin.Name, admin.Account.Email}, nil
	case "groups":
		group, err := r.Group(key)
		if err != nil {
			return nil, err
		}
		return []string{group.ID, group.Name}, nil
	case "users":
		user, err := r.User(key)
		if err != nil {
			return nil, err
		}
		return []string{user.ID, user.Name}, nil
	}

	role, err := r.Role(key)
	if err != nil {
		return nil, err
	}
	return []string{role.ID, role.Name}, nil
}
