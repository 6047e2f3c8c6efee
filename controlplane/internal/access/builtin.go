package access

import (
	"cmp"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

// Role names the built-in role of an admin token.
type Role string

// Roles of admin tokens. Each includes the permissions of the previous one.
const (
	// Observer has the permissions of ReadOnly.
	Observer Role = "observer"
	// ReadOnly reads the nodes, and the configuration with credentials and other secrets masked.
	ReadOnly Role = "read-only"
	// Editor changes the configuration.
	Editor Role = "editor"
	// Admin is the RBAC role super-admin, or workspace-admin for a workspace-bound token.
	Admin Role = "admin"
)

// Roles lists the roles of admin tokens, the least powerful first.
func Roles() []Role { return []Role{Observer, ReadOnly, Editor, Admin} }

// SuperAdmin is the built-in role without limits.
const SuperAdmin = "super-admin"

// areaSet is a bit set of areas.
type areaSet uint16

const (
	allAreas           = ^areaSet(0)
	configAreas        = areaSet(1<<Information | 1<<Entities | 1<<Configuration)
	unprivilegedAreas  = configAreas | 1<<Operations | 1<<Workspaces
	workspaceOnlyAreas = areaSet(1<<Information | 1<<Entities | 1<<RBAC)
)

// builtinRole is a role that every workspace has. In the default workspace it covers all workspaces.
type builtinRole struct {
	name, comment string
	read, write   areaSet
	masked        bool
	// sluiceOnly marks a role that Kong does not have. A custom role may use the same name, because a
	// configuration migrated from Kong may contain one.
	sluiceOnly bool
}

var builtins = []builtinRole{
	{name: SuperAdmin, comment: "Full access, including RBAC", read: allAreas, write: allAreas},
	{name: string(Admin), comment: "Full access except RBAC, tokens and the audit log", read: unprivilegedAreas, write: unprivilegedAreas},
	{name: string(Editor), comment: "Changes the configuration", read: unprivilegedAreas, write: configAreas, sluiceOnly: true},
	{name: string(ReadOnly), comment: "Reads the configuration with secrets masked", read: unprivilegedAreas, masked: true},
	{name: string(Observer), comment: "Reads the configuration with secrets masked", read: unprivilegedAreas, masked: true, sluiceOnly: true},
}

// nameInWorkspace returns the name of the role when it is bound to a workspace; "" means unbound.
func (b builtinRole) nameInWorkspace(workspace string) string {
	if workspace == "" {
		return b.name
	}
	return "workspace-" + b.name
}

func (b builtinRole) rules(workspace string) []Rule {
	rule := func(areas areaSet, actions ...Action) Rule {
		if workspace != "" {
			areas &= workspaceOnlyAreas
		}
		return Rule{Workspace: cmp.Or(workspace, Any), Endpoint: Any, Actions: actions, areas: areas, masked: b.masked}
	}
	switch b.write {
	case 0:
		return []Rule{rule(b.read, Read)}
	case b.read:
		return []Rule{rule(b.read, Actions()...)}
	}
	return []Rule{rule(b.read, Read), rule(b.write, Create, Update, Delete)}
}

// builtinRoles returns the built-in roles of a workspace. They are not stored.
func builtinRoles(w *workspace) []*RBACRole {
	bound := w.Name
	if bound == DefaultWorkspace {
		bound = ""
	}
	roles := make([]*RBACRole, len(builtins))
	for i, b := range builtins {
		roles[i] = &RBACRole{Builtin: true, sluiceOnly: b.sluiceOnly, Rules: b.rules(bound), Record: Record{
			ID:          uuids.V5(uuids.NamespaceOID, []byte(w.ID+"/"+b.name)).String(),
			WorkspaceID: w.ID,
			Name:        b.nameInWorkspace(bound),
			Comment:     b.comment,
			CreatedAt:   w.CreatedAt,
			UpdatedAt:   w.CreatedAt,
		}}
	}
	return roles
}
