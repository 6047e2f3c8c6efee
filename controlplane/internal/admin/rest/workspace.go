package rest

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// matchEndpoint finds the endpoint of the path, which may start with the name or id of a workspace. A path such
// as /partials/services can match both with and without a workspace prefix. The prefix then wins if
// that workspace exists, so that new endpoints and plugins never shadow a workspace.
func (c *Call) matchEndpoint(t *Router) (e *Endpoint, found bool) {
	path := escapeRulePath(c.Request.URL.EscapedPath())
	e, c.Params, found = t.Find(path)
	if name, rest := cutWorkspace(path); name != "" {
		if inner, values, valid := t.Find(rest); valid && (!found || c.isWorkspace(name)) {
			e = inner
			c.Params = values
			c.WorkspacePrefix = name
			found = true
		}
	}
	if found {
		c.Pattern = e.Pattern
		c.Transactional = e.Transactional
	}
	return e, found
}

// cutWorkspace splits off the first segment. The name is "" if it cannot be a workspace prefix.
func cutWorkspace(path string) (name, rest string) {
	prefix, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	name, err := url.PathUnescape(prefix)
	if err != nil || rest == "" || !strings.HasPrefix(path, "/") {
		return "", ""
	}
	if rest == "kong" { // /{workspace}/kong is an alias of /
		rest = ""
	}
	return name, "/" + rest
}

// isWorkspace reports whether an ambiguous first path segment names a workspace. If the store is down,
// it returns false for reads, so that /clustering/status keeps working, and true for writes, which then
// fail in resolveWorkspace.
func (c *Call) isWorkspace(name string) bool {
	_, _, err := c.server.o.Catalog.Workspace(c.Ctx, name)
	if err == nil {
		return true
	}
	return !errors.Is(err, reject.ErrNotFound) && ActionOf(c.Request.Method) != access.Read
}

// resolveWorkspace looks up the workspace in the path prefix.
func (c *Call) resolveWorkspace() error {
	if c.WorkspacePrefix == "" {
		return nil
	}
	id, name, err := c.server.o.Catalog.Workspace(c.Ctx, c.WorkspacePrefix)
	if errors.Is(err, reject.ErrNotFound) {
		c.WorkspaceName = c.WorkspacePrefix
		return NewError(http.StatusNotFound, noWorkspaceStart+c.WorkspacePrefix+noWorkspaceEnd)
	}
	c.WorkspaceID = id
	c.WorkspaceName = name
	return err
}

// Catalog returns the catalog of the path's workspace, without the secrets and names that the caller
// must not see.
func (c *Call) Catalog() catalog.API {
	in := c.server.o.Catalog
	if c.WorkspaceID != "" {
		in = in.In(c.WorkspaceID)
	}
	g := c.Caller.Grant
	if g != nil && g.Masked {
		in = maskedCatalog{in, c.server.o.Kinds}
	}
	if g != nil && g.Principal.HasNegativeRules() {
		in = restrictedCatalog{in, c}
	}
	return in
}

// WorkspaceIDs returns the catalog's ids of all workspaces.
func (c *Call) WorkspaceIDs() ([]string, error) {
	def := c.server.o.Kinds.ByKind(KindWorkspaces)
	if def == nil {
		return []string{""}, nil
	}
	var out []string
	err := ForEachEntity(c, c.server.o.Catalog, def, catalog.ListOptions{}, func(e schema.Object) error {
		id, _ := e["id"].(string)
		workspaceID, _, err := c.server.o.Catalog.Workspace(c.Ctx, id)
		out = append(out, workspaceID)
		return err
	})
	return out, err
}

// WorkspaceFilter returns the id of the workspace that the request is limited to, or nil for all
// workspaces.
func (c *Call) WorkspaceFilter() *string {
	if c.WorkspacePrefix == "" && !c.Confined() {
		return nil
	}
	return &c.WorkspaceID
}

var rulePath = regexp.MustCompile(`^((?:/[^/]+)?/rbac/roles/[^/]+/endpoints/[^/]+/)(.*)$`)

// escapeRulePath escapes the endpoint at the end of an RBAC rule's path, so that it is routed as one
// segment.
func escapeRulePath(path string) string {
	if m := rulePath.FindStringSubmatch(path); m != nil {
		return m[1] + strings.ReplaceAll("/"+m[2], "/", "%2F")
	}
	return path
}

// RootCatalog returns the catalog without the caller's workspace or masking. A handler that uses it must
// filter what it reads.
func (c *Call) RootCatalog() catalog.API { return c.server.o.Catalog }
