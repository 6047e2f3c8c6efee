package usageapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/lockout"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// callParameters lists the names and descriptions of the query parameters of PathCallers and PathCalled.
var callParameters = [][2]string{
	{"size", "Number of rows per page, up to 1000. Defaults to 100."},
	{"offset", "Offset from the previous page."},
}

// callList is the calls of one route or one consumer.
type callList struct {
	// of is the route or the consumer.
	of   schema.Object
	read func(context.Context, []uuid.UUID) ([]usage.Caller, error)
	// describe returns the members that name a row, or nil to leave it out.
	describe func(*rest.Call, lockout.Reader, store.Tx, *usage.Caller) (schema.Object, error)
}

func (a *api) listCallers(c *rest.Call) (rest.Response, error) {
	route, err := c.FindEntity(c.Kinds().ByKind(rest.KindRoutes), c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	return a.pageOfCalls(c, callList{of: route, read: a.o.Ledger.CallersOfRoutes, describe: describeCaller})
}

func (a *api) listCalled(c *rest.Call) (rest.Response, error) {
	consumer, err := c.FindEntity(entity.Consumers, c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	if !visibilityOf(c).showsCounts(consumer) {
		return rest.Response{}, rest.NewError(http.StatusForbidden, "you may not read this consumer's usage")
	}
	return a.pageOfCalls(c, callList{of: consumer, read: a.o.Ledger.CallersOfConsumers, describe: describeCalled})
}

func describeCaller(c *rest.Call, _ lockout.Reader, tx store.Tx, row *usage.Caller) (schema.Object, error) {
	if row.Consumer == uuid.Nil() {
		return schema.Object{"consumer": nil}, nil
	}

	id := row.Consumer.String()
	names, err := consumerdata.LastNames(tx, c.WorkspaceID, id)
	isInWorkspace := names.DeletedAt == 0 && names.Username+names.CustomID != ""
	if err != nil || !isInWorkspace {
		return nil, err
	}

	visible := visibilityOf(c)
	consumer := schema.Object{"id": id, "username": rest.OrNull(names.Username), "custom_id": rest.OrNull(names.CustomID)}
	if !visible.showsCounts(consumer) {
		return nil, nil
	}
	return schema.Object{"consumer": visible.withVisibleNames(consumer)}, nil
}

func describeCalled(c *rest.Call, reader lockout.Reader, tx store.Tx, row *usage.Caller) (schema.Object, error) {
	body, err := tx.Get(rest.KindRoutes, row.Route.String())
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	routes := c.Kinds().ByKind(rest.KindRoutes)
	stored := schema.Peek(body, "ws_id", "name")
	route := schema.Object{"id": row.Route.String(), "name": rest.OrNull(schema.GetString(stored, "name"))}
	if schema.GetString(stored, "ws_id") != c.WorkspaceID || reader.HidesRoute(row.Route.String(), schema.GetString(stored, "name")) {
		return nil, nil
	}
	if !c.CanReadEntity(c.WorkspaceName, routes, route) && !c.CanReadEntityByName(c.WorkspaceName, routes, route) {
		route["name"] = nil
	}
	return schema.Object{"route": route}, nil
}

func (a *api) pageOfCalls(c *rest.Call, list callList) (rest.Response, error) {
	reader := ReaderOf(c, c.WorkspaceName)
	if !reader.Usage {
		return rest.Response{}, rest.NewError(http.StatusForbidden, "you may not read "+PathList+", which the lists of calls require")
	}

	size, offset, err := parseCallPaging(c.Request.URL.Query())
	if err != nil {
		return rest.Response{}, err
	}
	rows, coverage, err := a.readCalls(c.Ctx, list)
	if err != nil {
		return rest.Response{}, a.unavailable(err)
	}

	// The offset also counts the rows that are left out, so that a page looks up only its own.
	var data []any
	var end int
	err = a.o.Store.View(c.Ctx, func(tx store.Tx) error {
		data = []any{}
		for end = offset; end < len(rows); end++ {
			entry, err := list.describe(c, reader, tx, &rows[end])
			switch {
			case err != nil:
				return err
			case entry == nil:
				continue
			case len(data) == size:
				return nil
			}
			entry["last_call_at"] = rows[end].LastCall
			entry["calls"] = rows[end].Calls
			data = append(data, entry)
		}
		return nil
	})
	if err != nil {
		return rest.Response{}, err
	}

	body := schema.Object{"data": data, "next": nil, "recorded_since": nil, "full": coverage.Full}
	createdAt, _ := list.of["created_at"].(int64)
	if coverage.Since != 0 {
		body["recorded_since"] = max(coverage.Since, createdAt) // it may have had calls under another ID
	}
	if end < len(rows) {
		body["offset"] = strconv.Itoa(end)
		body["next"] = fmt.Sprintf("%s?size=%d&offset=%d", c.Path(), size, end)
	}
	return rest.OK(body)
}

// readCalls returns the rows of a list, the latest first.
func (a *api) readCalls(ctx context.Context, list callList) (rows []usage.Caller, coverage usage.Coverage, err error) {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	release, err := acquire(ctx, a.scans)
	if err != nil {
		return nil, coverage, err
	}
	defer release()

	if coverage, err = a.o.Ledger.Coverage(ctx); err != nil {
		return nil, coverage, err
	}
	rows, err = list.read(ctx, []uuid.UUID{parseID(idOf(list.of))})
	slices.SortFunc(rows, func(a, b usage.Caller) int {
		if a.LastCall != b.LastCall {
			return cmp.Compare(b.LastCall, a.LastCall)
		}
		return cmp.Or(bytes.Compare(a.Consumer[:], b.Consumer[:]), bytes.Compare(a.Route[:], b.Route[:]))
	})
	return rows, coverage, err
}

func parseCallPaging(query url.Values) (size, offset int, err error) {
	for name := range query {
		if name != "size" && name != "offset" {
			return 0, 0, badParameter(name, "unknown field")
		}
	}
	size, _, err = rest.ParsePaging(query)
	if err == nil && query.Has("offset") {
		offset, err = parseOffset(query.Get("offset"))
	}
	return size, offset, err
}
