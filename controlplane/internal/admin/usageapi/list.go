package usageapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/schema"
)

type namedRow struct {
	consumer schema.Object
	requests usage.Requests
	deleted  bool
}

func (a *api) list(c *rest.Call) (rest.Response, error) {
	ctx, cancel := context.WithTimeout(c.Ctx, ledgerTimeout)
	defer cancel()

	stored, err := a.o.Ledger.Horizon(ctx)
	if err != nil {
		return rest.Response{}, a.unavailable(err)
	}

	today := usage.Today()
	query := c.Request.URL.Query()
	s, err := takeSelection(query)
	if err != nil {
		return rest.Response{}, err
	}

	q, err := parseQuery(query, today, a.o.Retention.Horizon(today).Later(stored))
	if err != nil {
		return rest.Response{}, err
	}

	q.Workspace = parseID(c.WorkspaceID)
	asCSV := strings.Contains(strings.ToLower(c.Request.Header.Get("Accept")), "text/csv")
	if asCSV && !query.Has("size") {
		if s != (selection{}) {
			return rest.Response{}, badParameter("size", "required to search or sort CSV")
		}
		return a.export(ctx, c, q)
	}
	return a.page(ctx, c, q, s, asCSV)
}

// pageRows returns the rows of a page, and whether more follow. A selection adds its members to body.
func (a *api) pageRows(ctx context.Context, c *rest.Call, q usage.Query, s selection, body schema.Object) (named []namedRow, more bool, err error) {
	if s.needsOnlyCounts() && visibilityOf(c).showsAllCounts() {
		return a.rankRows(ctx, c, q, s, body)
	}
	if s != (selection{}) {
		named, err = a.selectRows(ctx, c, q, s, body)
		named = named[min(len(named), q.Offset):]
		return named[:min(len(named), q.Size)], len(named) > q.Size, err
	}
	oneMore := q
	oneMore.Size++
	rows, err := a.readRows(ctx, oneMore)
	if err != nil {
		return nil, false, a.unavailable(err)
	}
	named, err = a.nameRows(c, rows[:min(len(rows), q.Size)])
	return named, len(rows) > q.Size, err
}

func (a *api) page(ctx context.Context, c *rest.Call, q usage.Query, s selection, asCSV bool) (rest.Response, error) {
	body := schema.Object{"from": q.From.String(), "to": q.To.String(), "next": nil}
	named, more, err := a.pageRows(ctx, c, q, s, body)
	if err != nil {
		return rest.Response{}, err
	}

	body["incomplete"] = rest.OrNull(warnOfGaps(c, a.knownGaps(c, q)))
	out := rest.Response{Status: http.StatusOK, Body: body}
	if more {
		offset := strconv.Itoa(q.Offset + q.Size)
		next := fmt.Sprintf("%s?%s&size=%d&offset=%s%s", c.Path(), periodQuery(q), q.Size, offset, s.parameters())
		body["offset"] = offset
		body["next"] = next
		out.Header = [][2]string{{"Link", "<" + next + `>; rel="next"`}}
	}

	if asCSV {
		var text strings.Builder // which never fails
		_ = writeCSVHeader(&text)
		_ = writeCSVRows(&text, named)
		out.Body = rest.RawBody{ContentType: contentTypeCSV, Content: text.String()}
		return out, nil
	}

	data := []any{}
	for _, row := range named {
		entry := renderRequests(row.requests)
		entry["consumer"] = row.consumer
		data = append(data, entry)
	}
	body["data"] = data
	return out, nil
}

// export responds with all consumers as CSV. It reads all counts first, so that they are consistent, and a
// slow client holds no transaction.
func (a *api) export(ctx context.Context, c *rest.Call, q usage.Query) (rest.Response, error) {
	release, err := acquire(ctx, a.exports)
	if err != nil {
		return rest.Response{}, rest.NewError(http.StatusServiceUnavailable, "too many exports of usage are in progress")
	}
	context.AfterFunc(c.Ctx, release) //nolint:contextcheck // ctx ends with the handler; this is in case the body is never written
	if err := a.collect(c, q); err != nil {
		release()
		return rest.Response{}, err
	}

	reading, cancel := context.WithTimeout(c.Ctx, ledgerTimeout)
	defer cancel()
	q.Size = 0
	rows, err := a.readRows(reading, q) //nolint:contextcheck // the wait for the nodes may have used up ctx
	if err != nil {
		release()
		return rest.Response{}, a.unavailable(err)
	}
	return rest.OK(rest.RawStream{ContentType: contentTypeCSV, Write: func(w io.Writer) error {
		defer release()
		return a.streamCSV(c, w, rows)
	}})
}

// acquire takes a slot of a semaphore. release may be called more than once.
func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	select {
	case slots <- struct{}{}:
		return sync.OnceFunc(func() { <-slots }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (a *api) readRows(ctx context.Context, q usage.Query) ([]usage.Row, error) {
	release, err := acquire(ctx, a.scans)
	if err != nil {
		return nil, err
	}
	defer release()
	return a.o.Ledger.Top(ctx, q)
}

// nameRows looks up the consumers' names, and drops the rows that the caller may not read. It reads the store
// itself, because a rule may know a consumer by a name that the caller must not see.
func (a *api) nameRows(c *rest.Call, rows []usage.Row) (out []namedRow, err error) {
	visible := visibilityOf(c)
	err = a.o.Store.View(c.Ctx, func(tx store.Tx) error {
		out = nil
		for _, row := range rows {
			id := row.Consumer.String()
			names, err := consumerdata.LastNames(tx, c.WorkspaceID, id)
			if err != nil {
				return err
			}

			// A deleted consumer's name may be another's now, so a rule with that name denies but never allows.
			if names.DeletedAt != 0 && !visible.showsCounts(schema.Object{"id": id}) {
				continue
			}

			consumer := schema.Object{"id": id, "username": rest.OrNull(names.Username), "custom_id": rest.OrNull(names.CustomID)}
			if visible.showsCounts(consumer) {
				out = append(out, namedRow{visible.withVisibleNames(consumer), row.Requests, names.DeletedAt != 0})
			}
		}

		return nil
	})

	return out, err
}
