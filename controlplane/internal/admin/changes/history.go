package changes

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// restoreSchema is the schema of the body of a restore request.
var restoreSchema = &schema.Schema{Name: "restore", Fields: []schema.Field{{Name: "head", Type: schema.Integer}}}

const pathHistory = "/history"

// addHistoryRoutes registers the endpoints for viewing history and rolling back.
func (a *API) addHistoryRoutes() {
	a.router.Get("/clustering/revisions", a.listRevisions)
	a.router.Get("/clustering/revisions/{revision}", a.getRevision)
	a.router.Get(pathHistory, a.listHistory)
	a.router.Get(pathHistory+"/{revision}", a.handleHistoryDiff)
	a.router.Get(pathHistory+"/{revision}/preview", a.handleHistoryPreview)
	a.router.Add(pathHistory+"/{revision}/restore", map[string]rest.Handler{http.MethodPost: a.handleHistoryRestore})
}

// listHistory lists revisions, newest first.
func (a *API) listHistory(c *rest.Call) (rest.Response, error) {
	size, before, err := parseRevisionPage(c)
	if err != nil {
		return rest.Response{}, err
	}
	list, more, err := a.o.History.Search(c.Ctx, c.Request.URL.Query().Get("search"), before, size, c.WorkspaceFilter())
	if err != nil {
		return rest.Response{}, err
	}
	oldest, err := a.o.History.Oldest(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}
	names := newChangeRenderer(c)
	p := catalog.Page{}
	for i := range list {
		row := renderRevision(&list[i])
		row["restorable"] = list[i].Position.Revision >= oldest
		first := make([]any, len(list[i].First))
		for j := range list[i].First {
			first[j] = names.renderChange(&list[i].First[j], false)
		}
		row["first"] = first
		p.Entities = append(p.Entities, row)
	}
	if more {
		p.Next = strconv.FormatUint(list[len(list)-1].Position.Revision, 10)
	}
	body := rest.PageBody(c, p, c.Request.URL.Query(), true)
	body["oldest_restorable"] = int64(oldest)
	return rest.OK(body)
}

// handleHistoryDiff responds with the field-level diff of a revision.
func (a *API) handleHistoryDiff(c *rest.Call) (rest.Response, error) {
	n, err := parseRevision(c)
	if err != nil {
		return rest.Response{}, err
	}
	changes, r, err := a.o.History.Changes(c.Ctx, n, c.WorkspaceFilter())
	if err != nil {
		return rest.Response{}, historyError(err)
	}
	row := renderRevision(&r)
	row["request"] = a.auditRequestOf(c.Ctx, &r)
	row["entities"] = newChangeRenderer(c).renderChanges(changes)
	return rest.OK(row)
}

// handleHistoryPreview shows what a restore would change now.
func (a *API) handleHistoryPreview(c *rest.Call) (rest.Response, error) {
	n, err := parseRevision(c)
	if err != nil {
		return rest.Response{}, err
	}
	changes, head, err := a.o.History.Preview(c.Ctx, n, c.WorkspaceFilter())
	if err != nil {
		return rest.Response{}, historyError(err)
	}
	body := schema.Object{
		"revision": int64(n), "head": int64(head.Revision), "position": nodelist.PositionJSON(head),
		"changes": len(changes), "entities": newChangeRenderer(c).renderChanges(changes),
	}
	stored := make([]store.Change, len(changes))
	for i := range changes {
		stored[i] = changes[i].Stored
	}
	return rest.Response{Status: http.StatusOK, Body: body}, a.addImpact(c, body, stored)
}

// handleHistoryRestore rolls the configuration back to a revision. The body may contain "head", the latest
// revision at the time of a preview. The restore then fails if the configuration has changed since that
// preview.
func (a *API) handleHistoryRestore(c *rest.Call) (rest.Response, error) {
	n, err := parseRevision(c)
	if err != nil {
		return rest.Response{}, err
	}
	in, err := c.DecodeBody(restoreSchema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	expected, given := int64(0), false
	for name, v := range in {
		if expected, given = v.(int64); name != "head" || !given || expected < 0 {
			return rest.Response{}, rest.NewError(http.StatusBadRequest, name+": expected an empty body, or head with the latest revision number")
		}
	}
	summary := fmt.Sprintf("restore revision %d", n)
	if c.WorkspacePrefix != "" {
		summary += " of workspace " + c.WorkspaceName
	}
	p, changed, err := c.RootCatalog().Restore(c.Ctx, summary, func(tx store.Tx) ([]catalog.RestoreEntry, error) {
		if given {
			if err := a.checkUnchangedSince(tx, uint64(expected), c.WorkspaceFilter()); err != nil {
				return nil, err
			}
		}
		list, err := a.o.History.Undo(tx, n, c.WorkspaceFilter())
		if err != nil {
			return nil, historyError(err)
		}
		out := make([]catalog.RestoreEntry, len(list))
		for i, u := range list {
			out[i] = catalog.RestoreEntry{Kind: u.Kind, ID: u.ID, Body: u.Body}
		}
		return out, nil
	})
	if failed, ok := errors.AsType[*catalog.RestoreError](err); ok {
		return rest.Response{}, restoreConflict(failed)
	}
	if err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(p, rest.Response{Status: http.StatusOK, Body: schema.Object{
		"restored": int64(n), "revision": int64(p.Revision), "changes": changed,
	}})
}

// checkUnchangedSince returns a 409 if anything that a restore can affect has changed since head. It
// ignores other workspaces, and the tokens and sessions that nodes write continuously.
func (a *API) checkUnchangedSince(tx store.Tx, head uint64, workspace *string) error {
	since, err := a.o.History.Undo(tx, head, workspace)
	if _, gone := errors.AsType[*history.GoneError](err); gone || errors.Is(err, history.ErrFutureRevision) || len(since) > 0 {
		return rest.NewError(http.StatusConflict, fmt.Sprintf("head: the newest revision is %d, not %d", tx.Position().Revision, head))
	}
	return err
}

// restoreConflict returns a 409 that names the entity that prevents a restore.
func restoreConflict(e *catalog.RestoreError) error {
	m, known := rest.ClientErrorResponse(e.Err)
	if !known {
		m = rest.MessageResponse(http.StatusConflict, e.Err.Error())
	}
	body, _ := m.Body.(schema.Object)
	body = schema.Clone(body)
	if body == nil {
		body = schema.Object{}
	}
	body["message"] = fmt.Sprintf("cannot restore %s %s: %v", e.Kind, e.ID, e.Err)
	body["entity"] = schema.Object{"kind": e.Kind, "id": e.ID}
	m.Status, m.Body = http.StatusConflict, body
	return rest.ResponseError{Response: m}
}

// changeRenderer renders changes and caches the names of their workspaces.
type changeRenderer struct {
	c              *rest.Call
	workspaceNames map[string]any
}

func newChangeRenderer(c *rest.Call) *changeRenderer {
	return &changeRenderer{c, map[string]any{"": "default"}}
}

func (n *changeRenderer) renderChanges(list []history.Change) []any {
	out := make([]any, len(list))
	for i := range list {
		out[i] = n.renderChange(&list[i], true)
	}
	return out
}

func (n *changeRenderer) renderChange(c *history.Change, fields bool) schema.Object {
	row := schema.Object{"operation": rest.OrNull(c.Operation), "kind": c.Kind, "id": c.ID, "name": rest.OrNull(c.Name), "workspace": n.workspaceName(c)}
	if !fields {
		return row
	}
	list := make([]any, len(c.Fields))
	for i, f := range c.Fields {
		list[i] = schema.Object{"field": f.Path, "before": f.Before, "after": f.After, "secret": f.Secret}
	}
	row["fields"] = list
	return row
}

// workspaceName returns the name of a change's workspace, or nil for a global entity.
func (n *changeRenderer) workspaceName(c *history.Change) any {
	def := n.c.Kinds().ByKind(c.Kind)
	if def == nil || !def.Schema.Workspaceable {
		return nil
	}
	name, known := n.workspaceNames[c.Workspace]
	if !known {
		name = c.Workspace // a deleted workspace is shown by id
		if _, text, err := n.c.RootCatalog().Workspace(n.c.Ctx, c.Workspace); err == nil {
			name = text
		}
		n.workspaceNames[c.Workspace] = name
	}
	return name
}
