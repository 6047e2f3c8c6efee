package entities

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxSearchedWorkspaces bounds the workspaces in which a missing entity is looked for.
const maxSearchedWorkspaces = 100

// maxNamedPlugins bounds the configs that the response to a DELETE by a plugin's name lists.
const maxNamedPlugins = 5

// reportDeletion returns the error of a DELETE with the result w and err. A miss gets a 404 if the caller may read the
// entity that was meant, and otherwise a warning. It never repeats the key, which can be a credential.
func reportDeletion(c *rest.Call, def *entity.Def, scope catalog.Scope, w catalog.WriteResult, err error) error {
	key := c.Params[len(c.Params)-1]
	isMiss := rest.IsNotFound(err) || (err == nil && w.Before == nil)
	if isMiss {
		if err := refuseNearMiss(c, def, key, scope); err != nil {
			return err
		}
	}
	if err != nil {
		return rest.MapNotFound(err, def, key)
	}

	c.ReportDeletion(w.Before != nil, "", func() string {
		if rest.IsUUID(key) {
			return findInOtherKind(c, def, key) // see rest.Call.ReportDeletionByKey
		}
		return fmt.Sprintf("none of the %s has that %s. List them to find it", def.Schema.Collection(), cmp.Or(def.Schema.EndpointKey, "name"))
	})
	return nil
}

// nearMiss is the search for the entity that a DELETE has meant. Each of its methods returns what to tell the caller, or "".
type nearMiss struct {
	c     *rest.Call
	def   *entity.Def
	key   string
	scope catalog.Scope
	// isOnTheWay means that the key is not that of the entity to delete.
	isOnTheWay bool
}

// refuseNearMiss returns a 404 that names the entity that a key was meant to find, or nil.
func refuseNearMiss(c *rest.Call, def *entity.Def, key string, scope catalog.Scope) error {
	return nearMiss{c: c, def: def, key: key, scope: scope}.refuse()
}

func (m nearMiss) refuse() error {
	if !m.c.CanReadOwnPath() {
		return nil
	}

	for _, find := range []func() string{m.byOtherField, m.inOtherCase, m.byPluginName, m.inOtherWorkspace} {
		if meant := find(); meant != "" {
			return rest.NearMissError(meant)
		}
	}
	return nil
}

// findInPath returns an entity that the path names on the way to another. A DELETE's 404 names the one that was meant.
func findInPath(c *rest.Call, def *entity.Def, key string) (schema.Object, error) {
	o, err := c.Catalog().Get(c.Ctx, def, rest.ParseKey(key), catalog.Scope{})
	if c.Request.Method == http.MethodDelete && rest.IsNotFound(err) {
		err = cmp.Or(nearMiss{c: c, def: def, key: key, isOnTheWay: true}.refuse(), err)
	}
	return o, rest.MapNotFound(err, def, key)
}

// mayName reports whether an entity of the path's workspace is in the scope, and the caller may read it.
func (m nearMiss) mayName(o schema.Object) bool {
	isInScope := m.scope.Field == "" || refID(o, m.scope.Field) == m.scope.ParentID
	return isInScope && m.mayRead(workspaceOf(m.c), o)
}

// mayRead reports whether the caller may read an entity, and may learn that the key belongs to it.
func (m nearMiss) mayRead(workspace string, o schema.Object) bool {
	isSecret := audit.HasSecretKey(m.def) && !rest.IsUUID(m.key)
	return m.c.CanReadEntity(workspace, m.def, o) && (!isSecret || m.c.SeesSecrets(workspace))
}

func (m nearMiss) pathOf(o schema.Object) string { return pathOf(m.c.WorkspacePrefix, m.def, o) }

func (m nearMiss) advice(meant schema.Object) string {
	if m.isOnTheWay {
		return "In its place, write " + schema.GetString(meant, "id")
	}
	return "Send DELETE " + m.pathOf(meant)
}

func workspaceOf(c *rest.Call) string { return cmp.Or(c.WorkspaceName, access.DefaultWorkspace) }

// pathOf returns the path of an entity, below the prefix of a workspace or "".
func pathOf(prefix string, def *entity.Def, o schema.Object) string {
	path := "/" + def.Schema.Collection() + "/" + schema.GetString(o, "id")
	if prefix != "" {
		path = "/" + prefix + path
	}
	return path
}

// byOtherField looks for the key in the unique fields that paths do not use, such as a consumer's custom_id.
func (m nearMiss) byOtherField() string {
	for i := range m.def.Schema.Fields {
		f := &m.def.Schema.Fields[i]
		if !f.Unique || f.Visibility != schema.Public {
			continue
		}
		o, err := m.c.Catalog().Find(m.c.Ctx, m.def, f.Name, m.key)
		if err == nil && m.mayName(o) {
			return fmt.Sprintf("that is a %s, which the path does not take. %s", f.Name, m.advice(o))
		}
	}
	return ""
}

// inOtherCase looks for the key in any case. A secret, which may be stored as a hash, is only tried in lower and upper case.
func (m nearMiss) inOtherCase() string {
	field := m.def.Schema.EndpointKey
	if field == "" || rest.IsUUID(m.key) {
		return ""
	}

	keys := []catalog.Key{{Value: strings.ToLower(m.key)}, {Value: strings.ToUpper(m.key)}}
	if !audit.HasSecretKey(m.def) {
		ids, _ := m.c.Catalog().IDsWithCapitals(m.def, m.key) // without them, this is an ordinary miss
		for _, id := range ids {
			keys = append(keys, catalog.Key{ID: id})
		}
	}

	for _, key := range keys {
		o, err := m.c.Catalog().Get(m.c.Ctx, m.def, key, m.scope)
		if err != nil || !m.mayName(o) {
			continue
		}
		if audit.HasSecretKey(m.def) {
			return fmt.Sprintf("the %s is stored in another case. %s", field, m.advice(o))
		}
		return fmt.Sprintf("the %s is stored in another case, as %q. %s", field, o[field], m.advice(o))
	}
	return ""
}

// byPluginName looks for the configs of the plugin whose name is the key.
func (m nearMiss) byPluginName() string {
	if m.def.Kind() != kindPlugins {
		return ""
	}
	name := strings.ToLower(m.key)
	inUse, _ := m.c.Catalog().PluginNames() // without them, this is an ordinary miss
	if !slices.Contains(inUse, name) {
		return ""
	}

	o := catalog.ListOptions{Scope: m.scope, Equal: schema.Object{"name": name}, Size: maxNamedPlugins}
	page, err := m.c.Catalog().List(m.c.Ctx, m.def, o)
	if err != nil {
		return ""
	}

	var paths []string
	for _, plugin := range page.Entities {
		if m.mayName(plugin) {
			paths = append(paths, m.pathOf(plugin))
		}
	}
	if len(paths) == 0 {
		return ""
	}
	if page.Next != "" {
		paths = append(paths, "and more")
	}
	return "that is a plugin's name, but the path takes the id or instance_name of one of its configs: " + strings.Join(paths, ", ")
}

// findInOtherKind looks for an ID among the other kinds.
func findInOtherKind(c *rest.Call, def *entity.Def, key string) string {
	for _, other := range c.Kinds().All() {
		isAddressable := !other.Hidden && !other.Schema.NoAdmin && !other.Schema.NoTopLevel
		if other == def || !isAddressable || other.Kind() == rest.KindWorkspaces || other.Kind() == rest.KindTags {
			continue
		}
		o, err := c.FindEntity(other, key)
		if err == nil && c.CanReadEntity(workspaceOf(c), other, o) {
			return fmt.Sprintf("that is the id of %s, and not of one of the %s", pathOf(c.WorkspacePrefix, other, o), def.Schema.Collection())
		}
	}
	return ""
}

// inOtherWorkspace looks for the key in the other workspaces.
func (m nearMiss) inOtherWorkspace() string {
	c := m.c
	workspaces := c.Kinds().ByKind(rest.KindWorkspaces)
	if workspaces == nil || !m.def.Schema.Workspaceable || m.scope.Field != "" {
		return ""
	}
	page, err := c.RootCatalog().List(c.Ctx, workspaces, catalog.ListOptions{Size: maxSearchedWorkspaces})
	if err != nil {
		return "" // this is then an ordinary miss
	}

	for _, workspace := range page.Entities {
		id, name, err := c.RootCatalog().Workspace(c.Ctx, schema.GetString(workspace, "id"))
		if err != nil || id == c.WorkspaceID {
			continue
		}
		o, err := c.RootCatalog().In(id).Get(c.Ctx, m.def, rest.ParseKey(m.key), catalog.Scope{})
		if err == nil && m.mayRead(name, o) {
			return fmt.Sprintf("the workspace %s has no such entity. The workspace %s has one: %s", workspaceOf(c), name, pathOf(name, m.def, o))
		}
	}
	return ""
}
