package entities

import (
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Path describes a path generated from an entity schema. Related is the parent kind or, for a
// reference, the kind that holds the foreign field.
type Path struct {
	Def     *entity.Def
	Role    openapi.Role
	Related *entity.Def
}

// resource serves one entity kind at one path. For a nested path, parent is the kind of the first
// entity in the path and field is the foreign field that refers to it; otherwise parent is nil.
type resource struct {
	// api is needed only to list.
	api    *API
	def    *entity.Def
	parent *entity.Def
	field  string
	// all is set for /targets/all, which lists targets by id instead of newest first.
	all bool
}

// hiddenReferences are the foreign fields that have no endpoint, as in Kong.
var hiddenReferences = map[string]bool{rest.KindSNIs + ".certificate": true}

// disabledPaths are listed by /endpoints but have no methods and respond 404, as in Kong.
var disabledPaths = []string{"/snis/{snis}/certificate", "/targets", "/targets/{targets}", "/targets/{targets}/upstream"}

// addEntityRoutes registers the endpoints of all entity kinds: top-level and nested collections and items, and
// the entities that their foreign fields refer to.
func (a *API) addEntityRoutes() {
	a.nestedKinds = map[string]string{}
	a.Paths = map[string]Path{}
	for _, path := range disabledPaths {
		a.router.Add(path, nil)
	}

	for _, def := range a.o.Kinds.All() {
		switch {
		case def.Schema.NoAdmin:
			continue
		case def.Kind() == rest.KindTags:
			a.addTagRoutes(def)
			continue
		case def.Kind() == rest.KindFilterChains:
			a.addFilterRoutes()
			if a.o.Filters == nil {
				continue
			}
		}

		top := "/" + def.Schema.Collection()
		if !def.Schema.NoTopLevel {
			k := resource{api: a, def: def}
			a.router.Add(top, k.collectionHandlers())
			a.router.Add(top+itemSegment(def), topLevelItemHandlers(k))
			a.Paths[top] = Path{def, openapi.Collection, nil}
			a.Paths[top+itemSegment(def)] = Path{def, openapi.Item, nil}
		}

		for i := range def.Schema.Fields {
			f := &def.Schema.Fields[i]
			if f.Type != schema.Foreign {
				continue
			}
			parent := a.o.Kinds.ByKind(f.Reference)
			if parent == nil || parent.Schema.NoAdmin {
				continue
			}

			a.addNestedRoutes(resource{api: a, def: def, parent: parent, field: f.Name})
			if !def.Schema.NoTopLevel && !hiddenReferences[def.Kind()+"."+f.Name] {
				a.router.Add(top+itemSegment(def)+"/"+f.Name, reference{def: def, field: f.Name, target: parent}.methods())
				a.Paths[top+itemSegment(def)+"/"+f.Name] = Path{parent, openapi.Reference, def}
			}
		}
	}
}

// topLevelItemHandlers returns the handlers of a top-level item, with the overrides that some kinds
// need.
func topLevelItemHandlers(k resource) map[string]rest.Handler {
	methods := k.itemHandlers()
	switch k.def.Kind() {
	case rest.KindConsumerGroups:
		methods[http.MethodGet] = showGroup
	case rest.KindWorkspaces:
		methods[http.MethodDelete] = deleteWorkspace
	}
	return methods
}

// itemSegment returns the path segment that identifies one entity of a kind.
func itemSegment(def *entity.Def) string { return "/{" + def.Kind() + "}" }

// addNestedRoutes registers the endpoints of a kind under its parent. If two fields refer to the same kind,
// the first one gets the path.
func (a *API) addNestedRoutes(k resource) {
	path := "/" + k.parent.Schema.Collection() + itemSegment(k.parent) + "/" + k.def.Schema.Nested()
	if a.nestedKinds[path] != "" {
		return
	}
	a.nestedKinds[path] = k.def.Kind()
	a.router.Add(path, k.collectionHandlers())
	a.router.Add(path+itemSegment(k.def), k.itemHandlers())
	a.Paths[path] = Path{k.def, openapi.Collection, k.parent}
	a.Paths[path+itemSegment(k.def)] = Path{k.def, openapi.Item, k.parent}
	if k.def.Kind() == rest.KindTargets {
		all := k
		all.all = true
		a.router.Get(path+"/all", all.list)
		a.Paths[path+"/all"] = Path{k.def, openapi.Collection, k.parent}
	}
}

func (k resource) collectionHandlers() map[string]rest.Handler {
	return map[string]rest.Handler{http.MethodGet: k.list, http.MethodPost: k.insert}
}

func (k resource) itemHandlers() map[string]rest.Handler {
	return map[string]rest.Handler{
		http.MethodGet: k.get, http.MethodPatch: k.update, http.MethodPut: k.upsert, http.MethodDelete: k.remove,
	}
}

// parentScope resolves the parent in the path. It is empty for top-level paths.
func (k resource) parentScope(c *rest.Call) (catalog.Scope, error) {
	if k.parent == nil {
		return catalog.Scope{}, nil
	}
	parent, err := findInPath(c, k.parent, c.Params[0])
	if err != nil {
		return catalog.Scope{}, err
	}
	id, _ := parent["id"].(string)
	return catalog.Scope{Field: k.field, ParentID: id}, nil
}

// keyAndScope returns the key and scope of the item in the path.
func (k resource) keyAndScope(c *rest.Call) (catalog.Key, catalog.Scope, error) {
	scope, err := k.parentScope(c)
	return rest.ParseKey(c.Params[len(c.Params)-1]), scope, err
}
