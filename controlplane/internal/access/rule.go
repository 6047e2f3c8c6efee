package access

import (
	"cmp"
	"slices"
	"strings"
)

// Rule allows or, when negative, denies actions on an endpoint in a workspace.
type Rule struct {
	// Workspace is a workspace name or Any.
	Workspace string `json:"workspace"`
	// Endpoint is Any, or a path in which Any stands for one segment.
	Endpoint  string   `json:"endpoint"`
	Actions   []Action `json:"actions"`
	Negative  bool     `json:"negative,omitempty"`
	Comment   string   `json:"comment,omitempty"`
	CreatedAt int64    `json:"created_at"`
	UpdatedAt int64    `json:"updated_at"`

	// DeletedWorkspaces are the IDs of the deleted workspaces that a negative rule named. If one of them
	// returns, the rule applies to it under any name.
	DeletedWorkspaces []string `json:"deleted_workspaces,omitempty"`

	// areas limits a built-in rule to some areas of the API. Zero means all areas.
	areas areaSet
	// masked means that the rule does not allow reading secrets.
	masked bool
}

// gatewayRoots are the first segments of gateway-wide endpoints. A rule of the default workspace grants
// access to one only by naming it explicitly.
// Adding a root widens the stored rules that name it, so the roots of plugins' endpoints are listed here too.
var gatewayRoots = []string{
	"admin-tokens", "audit", "ca_certificates", "cache", "clustering", "config", "debug", "history", "listeners", "rollouts", "workspaces",
	"acme", "acme_storage", "jwt-signer", "sessions",
}

// IsGatewayRoot reports whether rules treat the endpoints with a first segment as gateway-wide.
func IsGatewayRoot(segment string) bool { return slices.Contains(gatewayRoots, segment) }

// nonEntityRoots are the first segments of endpoints whose data bulk endpoints do not expose.
var nonEntityRoots = []string{
	"", "admin-tokens", "admins", "audit", "cache", "clustering", "debug", "groups", "metrics", "rbac", "schemas", "status", "timers", "workspaces",
}

// Covers reports whether the rule applies to an area. Only built-in rules are limited to some.
func (r *Rule) Covers(a Area) bool { return r.areaSet()&(1<<a) != 0 }

func (r *Rule) areaSet() areaSet { return cmp.Or(r.areas, allAreas) }

// Is reports whether the rule is for the given workspace and endpoint, ignoring a trailing slash.
func (r *Rule) Is(workspace, endpoint string) bool {
	return r.Workspace == workspace && strings.TrimRight(r.Endpoint, "/") == strings.TrimRight(endpoint, "/")
}

// segments returns the path segments of the rule, without a leading workspace name.
func (r *Rule) segments() []string {
	parts := strings.FieldsFunc(r.Endpoint, func(c rune) bool { return c == '/' })
	if len(parts) > 1 && parts[0] == r.Workspace && r.Workspace != Any {
		return parts[1:]
	}
	return parts
}

func (r *Rule) firstSegment() string {
	if parts := r.segments(); len(parts) > 0 {
		return parts[0]
	}
	return ""
}

func (r *Rule) isGatewayEndpointRule() bool {
	return r.Workspace == DefaultWorkspace && IsGatewayRoot(r.firstSegment())
}

// hidesEntities reports whether the rule denies something that a bulk endpoint would expose.
func (r *Rule) hidesEntities() bool {
	return r.Negative && !slices.Contains(nonEntityRoots, r.firstSegment())
}

func (u *Attributes) isGatewayWide() bool {
	readsInformation := u.Area == Information && u.Action == Read
	return u.Area != Entities && u.Area != RBAC && !readsInformation
}

// servesAllWorkspaces reports whether the endpoint may show or change what belongs to any workspace.
func (u *Attributes) servesAllWorkspaces() bool {
	return u.isGatewayWide() && u.Area != Information && u.Area != Workspaces && !u.Filtered
}

// restrictsOneWorkspace reports whether r denies reading, or action a, on entities of a workspace other than
// the default one. Gateway-wide endpoints belong to the default one, so its rules match them directly.
func (r *Rule) restrictsOneWorkspace(a Action) bool {
	if !r.hidesEntities() || r.Workspace == Any || r.Workspace == DefaultWorkspace {
		return false
	}
	return slices.Contains(r.Actions, Read) || slices.Contains(r.Actions, a)
}

// isBypassedBy reports whether a request could reach what r denies, although r does not match its path.
func (r *Rule) isBypassedBy(u *Attributes) bool {
	if u.servesAllWorkspaces() && r.restrictsOneWorkspace(u.Action) {
		return true
	}
	inScope := r.Workspace == Any || r.Workspace == u.Workspace || u.isGatewayWide()
	return u.Bulk && inScope && r.restrictsBulkAction(u.Action)
}

// keyIndex returns the index in Path of the entity's id or name, which is the segment that Aliases
// apply to.
func (u *Attributes) keyIndex() int {
	if u.Area == RBAC {
		return 2 // /rbac/users/{user}
	}
	return 1
}

// ChildKeyIndex is the index in Path of the segment that ChildAliases apply to.
const ChildKeyIndex = 3

// hasAlias reports whether name is an alias of the segment at an index of Path. An API key also matches by its hash.
func (u *Attributes) hasAlias(index int, name string) bool {
	switch index {
	case u.keyIndex():
		return u.Aliases.has(name)
	case ChildKeyIndex:
		return u.ChildAliases.has(name)
	}
	return false
}

// Aliases are the other names of an entity in a path, such as its id. Negative rules match them.
type Aliases struct {
	Names []string
	// HashKey hashes an API key as the entity's definition does. It may be nil.
	HashKey func(key string) string
}

func (a Aliases) has(name string) bool {
	if slices.Contains(a.Names, name) {
		return true
	}
	return a.HashKey != nil && slices.Contains(a.Names, a.HashKey(name))
}

func (r *Rule) matches(u *Attributes) bool {
	return slices.Contains(r.Actions, u.Action) && r.Covers(u.Area) && r.matchesWorkspace(u) && r.matchesPath(u)
}

func (r *Rule) matchesWorkspace(u *Attributes) bool {
	switch {
	case r.Workspace == Any:
		return true
	case r.Negative:
		// A workspace prefix does not change what a gateway-wide endpoint does.
		return r.Workspace == u.Workspace || (u.isGatewayWide() && r.Workspace == DefaultWorkspace)
	case u.isGatewayWide():
		return u.Area != 0 && u.Workspace == DefaultWorkspace && r.isGatewayEndpointRule()
	}
	return r.Workspace == u.Workspace || (u.Area == Information && u.Workspace == DefaultWorkspace)
}

func (r *Rule) matchesPath(u *Attributes) bool {
	if r.Endpoint == Any {
		return true
	}
	parts := r.segments()
	if len(parts) != len(u.Path) {
		return false
	}
	for i, part := range parts {
		alias := r.Negative && u.hasAlias(i, part)
		if part != Any && part != u.Path[i] && !alias {
			return false
		}
	}
	return true
}

// precedence ranks matching rules as Kong does; the highest value wins. The criteria, in order, are: a
// named endpoint over Any, a named workspace over Any, a path without wildcards over one with them, and
// a negative rule over a positive one.
func (r *Rule) precedence() (n int) {
	for _, bit := range []bool{r.Endpoint != Any, r.Workspace != Any, !strings.Contains(r.Endpoint, Any), r.Negative} {
		n <<= 1
		if bit {
			n++
		}
	}
	return n
}

// includes reports whether r matches every request that other matches. It does not compare actions.
func (r *Rule) includes(other *Rule) bool {
	if r.masked && !other.masked {
		return false
	}
	if r.Workspace != Any {
		if r.Workspace != other.Workspace {
			return false
		}
		if other.isGatewayEndpointRule() && !r.isGatewayEndpointRule() {
			return false
		}
	}

	needed := other.areaSet()
	if other.Workspace != Any && !other.isGatewayEndpointRule() {
		needed &= workspaceOnlyAreas
	}
	if needed&^r.areaSet() != 0 {
		return false
	}

	if r.Endpoint == Any {
		return true
	}
	return other.Endpoint != Any && slices.EqualFunc(r.segments(), other.segments(), func(a, b string) bool { return a == Any || a == b })
}

// mayOverlap reports whether other, with action a, could grant something that the negative rule r denies.
func (r *Rule) mayOverlap(other *Rule, a Action) bool {
	namesConfiguration := slices.Contains([]string{"config", "history", "rollouts"}, other.firstSegment())
	if namesConfiguration && r.hidesEntities() && slices.Contains(r.Actions, a) {
		return true // in any workspace
	}
	if r.restrictsOneWorkspace(a) && other.mayServeAllWorkspaces() {
		return true
	}

	sameWorkspace := r.Workspace == Any || other.Workspace == Any || r.Workspace == other.Workspace
	if r.restrictsBulkAction(a) && other.mayMatchBulkEndpoint() {
		return sameWorkspace || other.isGatewayEndpointRule()
	}

	// A denial in one workspace confines its holder in the others. A rule for all workspaces lifts that.
	confines := r.Workspace != Any && r.restrictsBulkAction(a)
	if confines && other.Workspace == Any && !slices.Contains(nonEntityRoots, other.firstSegment()) {
		return true
	}

	sameRoot := r.firstSegment() == Any || other.firstSegment() == Any || r.firstSegment() == other.firstSegment()
	return sameWorkspace && sameRoot && slices.Contains(r.Actions, a)
}

// mayServeAllWorkspaces reports whether the rule names a gateway-wide endpoint that may reach any workspace.
func (r *Rule) mayServeAllWorkspaces() bool {
	if r.Workspace != Any && r.Workspace != DefaultWorkspace {
		return false
	}
	if r.firstSegment() == "debug" { // log levels belong to no workspace
		return r.mayMatchBulkEndpoint()
	}
	return IsGatewayRoot(r.firstSegment())
}

// mayMatchBulkEndpoint reports whether the rule's path could be that of a request with Attributes.Bulk.
func (r *Rule) mayMatchBulkEndpoint() bool {
	switch r.firstSegment() {
	case Any, "audit", "config", "history", "rollouts":
		return true
	case "debug":
		parts := r.segments()
		return len(parts) > 1 && (parts[1] == Any || parts[1] == "requests")
	}
	return false
}
