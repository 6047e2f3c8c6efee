package accesscontrol

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Fields by which the two audit logs can be filtered.
var (
	requestFilters = []string{"client_ip", "method", "path", "rbac_user_id", "rbac_user_name", "request_id", "revision", "status", "workspace"}
	objectFilters  = []string{
		"client_ip", "dao_name", "entity_key", "entity_name", "operation", "rbac_user_id", "rbac_user_name", "request_id", "revision", "workspace",
	}
)

func (a *api) addAuditRoutes() {
	a.router.Get("/audit/requests", auditLogHandler(a.o.Audit.Requests, requestFilters))
	a.router.Get("/audit/objects", auditLogHandler(a.o.Audit.Objects, objectFilters))
}

func auditLogHandler(read func(context.Context, audit.Query) (audit.Page, error), filters []string) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		query := c.Request.URL.Query()
		q := audit.Query{Equal: map[string]string{}}
		var err error
		if q.Size, q.Offset, err = rest.ParsePaging(query); err != nil {
			return rest.Response{}, err
		}
		for name := range query {
			if err := parseAuditFilter(&q, query, name, filters); err != nil {
				return rest.Response{}, err
			}
		}

		page, err := read(c.Ctx, q)
		if errors.Is(err, audit.ErrOffset) {
			return rest.Response{}, rest.InvalidOffset(q.Offset)
		}
		if err != nil {
			return rest.Response{}, err
		}

		lines := make([]any, len(page.Entries))
		for i, line := range page.Entries {
			lines[i] = line
		}
		body := schema.Object{"data": lines, "next": nil, "total": int64(page.Total)}
		if page.Next != "" {
			query.Set("offset", page.Next) // the next page keeps the same filters
			body["offset"] = page.Next
			body["next"] = c.Path() + "?" + query.Encode()
		}
		return rest.OK(body)
	}
}

func parseAuditFilter(q *audit.Query, query url.Values, name string, filters []string) (err error) {
	switch name {
	case "size", "offset":
	case "before":
		q.Before, err = audit.ParseTime(query.Get(name))
	case "after":
		q.After, err = audit.ParseTime(query.Get(name))
	default:
		if slices.Contains(filters, name) {
			q.Equal[name] = query.Get(name)
			return nil
		}
		err = errors.New("unknown filter")
	}

	if err != nil {
		return &reject.Error{
			Code:    reject.CodeInvalidOptions,
			Name:    "invalid options",
			Message: "invalid option (" + name + ": " + err.Error() + ")",
			Fields:  schema.Object{name: err.Error()},
		}
	}
	return nil
}
