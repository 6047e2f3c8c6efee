package rest

import (
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// Scope declares which data an endpoint serves, for authorization.
type Scope struct {
	Area access.Area
	// PerWorkspace means that, with a workspace prefix, the endpoint serves only that workspace.
	PerWorkspace bool
	// Public means that the data is shared by all workspaces, and callers from any workspace may read
	// it.
	Public bool
	// ReadOnly means that the endpoint changes nothing, regardless of the HTTP method.
	ReadOnly bool
	// Anonymous means that the endpoint needs no token or session, because it checks other credentials.
	Anonymous bool
	// Self means that the endpoint serves only the caller's own user, so every user may call it.
	Self bool
	// Bulk, Filtered and Unmaskable are as in access.Attributes.
	Bulk, Filtered, Unmaskable bool
}

// accessAttributes describes the request for authorization; e is nil for an unknown path.
func (c *Call) accessAttributes(e *Endpoint) access.Attributes {
	u := access.Attributes{Action: ActionOf(c.Request.Method), Area: access.Information, Workspace: c.WorkspaceName, Path: SplitPath(c.Request.URL.Path)}
	if e == nil {
		return u
	}

	s := e.Scope
	u.Area = s.Area
	u.Bulk = s.Bulk
	u.Unmaskable = s.Unmaskable
	u.Path = SplitPath(e.Pattern)
	u.Filtered = s.Filtered

	// Rules match the routed path, regardless of how it was escaped.
	values := c.Params
	for i, part := range u.Path {
		if strings.HasPrefix(part, "{") {
			u.Path[i] = values[0]
			values = values[1:]
		}
	}

	if e.Pattern == PathSync {
		u.Path = u.Path[:1] // the rules for /config apply
	}
	if s.ReadOnly {
		u.Action = access.Read
	}

	// Clients check that their workspace exists with GET /team/workspaces/team.
	own := s.Area == access.Workspaces && len(u.Path) == 2 && u.Path[1] == c.WorkspaceName
	servesOneWorkspace := s.PerWorkspace && c.WorkspacePrefix != ""
	isOpenRead := (s.Public || own) && u.Action == access.Read
	if servesOneWorkspace || isOpenRead {
		u.Area = access.Entities
	}
	return u
}

// ActionOf returns the RBAC action of an HTTP method.
func ActionOf(method string) access.Action {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return access.Read
	case http.MethodPost:
		return access.Create
	case http.MethodDelete:
		return access.Delete
	}
	return access.Update
}
