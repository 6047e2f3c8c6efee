package usageapi

import (
	"context"
	"encoding/csv"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ListParameters lists the names and descriptions of the query parameters of PathList.
var ListParameters = [][2]string{
	{"from", "First UTC day, as YYYY-MM-DD. Defaults to the oldest of the 35 days that are kept."},
	{"to", "Last UTC day, as YYYY-MM-DD. Defaults to today."},
	{"size", "Number of consumers per page, up to 1000. Defaults to 100."},
	{"offset", "Offset from the previous page."},
}

type namedRow struct {
	consumer schema.Object
	requests usage.Requests
}

func (a *api) list(c *rest.Call) (rest.Response, error) {
	q, err := parseQuery(c.Request.URL.Query(), usage.Today())
	if err != nil {
		return rest.Response{}, err
	}
	q.Workspace = parseID(c.WorkspaceID)
	rows, more, err := a.readPage(c.Ctx, q)
	if err != nil {
		return rest.Response{}, a.unavailable(err)
	}
	named, err := nameRows(c, rows)
	if err != nil {
		return rest.Response{}, err
	}
	body := schema.Object{"from": q.From.String(), "to": q.To.String(), "next": nil}
	out := rest.Response{Status: http.StatusOK, Body: body}
	if more {
		offset := strconv.Itoa(q.Offset + q.Size)
		next := fmt.Sprintf("%s?from=%s&to=%s&size=%d&offset=%s", c.Path(), q.From, q.To, q.Size, offset)
		body["offset"] = offset
		body["next"] = next
		out.Header = [][2]string{{"Link", "<" + next + `>; rel="next"`}}
	}
	if strings.Contains(strings.ToLower(c.Request.Header.Get("Accept")), "text/csv") {
		out.Body = rest.RawBody{ContentType: "text/csv; charset=utf-8", Content: renderCSV(named)}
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

func (a *api) readPage(ctx context.Context, q usage.Query) (rows []usage.Row, more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	select {
	case a.scans <- struct{}{}:
		defer func() { <-a.scans }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	size := q.Size
	q.Size++
	rows, err = a.o.Ledger.Top(ctx, q)
	return rows[:min(len(rows), size)], len(rows) > size, err
}

func parseQuery(query url.Values, today usage.Day) (q usage.Query, err error) {
	oldest := today - usage.Days + 1
	q = usage.Query{From: oldest, To: today}
	q.Size, _, err = rest.ParsePaging(query)
	for name := range query {
		if err != nil {
			break
		}
		switch text := query.Get(name); name {
		case "size":
		case "from":
			q.From, err = parseDay(name, text, oldest)
		case "to":
			q.To, err = parseDay(name, text, oldest)
		case "offset":
			n, malformed := strconv.ParseUint(text, 10, 28)
			if malformed != nil {
				err = rest.InvalidOffset(text)
			}
			q.Offset = int(n)
		default:
			err = rest.NewError(http.StatusBadRequest, name+": unknown field")
		}
	}
	if err == nil && q.From > q.To {
		err = rest.NewError(http.StatusBadRequest, "from: must not be after "+q.To.String())
	}
	return q, err
}

func parseDay(name, text string, oldest usage.Day) (usage.Day, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil || t.Unix() < oldest.Unix() {
		return 0, rest.NewError(http.StatusBadRequest, fmt.Sprintf("%s: expected a date as YYYY-MM-DD, %s or later", name, oldest))
	}
	return usage.DayOf(t.Unix()), nil
}

// nameRows looks up the consumers, and drops those that the caller may not read. A deleted one has only its ID.
func nameRows(c *rest.Call, rows []usage.Row) (out []namedRow, err error) {
	unrestricted := c.RootCatalog().In(c.WorkspaceID) // a rule may know a consumer by a name that the caller must not see
	for _, row := range rows {
		consumer, err := unrestricted.Get(c.Ctx, entity.Consumers, catalog.Key{ID: row.Consumer.String()}, catalog.Scope{})
		if rest.IsNotFound(err) {
			consumer = schema.Object{"id": row.Consumer.String()}
		} else if err != nil {
			return nil, err
		}
		if c.CanReadEntity(c.WorkspaceName, entity.Consumers, consumer, "usage") {
			out = append(out, namedRow{pick(c.WithoutDeniedNames(consumer), "id", "username", "custom_id"), row.Requests})
		}
	}
	return out, nil
}

func renderCSV(rows []namedRow) string {
	records := [][]string{append([]string{"id", "username", "custom_id", "requests"}, usage.Classes[:]...)}
	for _, row := range rows {
		record := []string{idOf(row.consumer), textCell(row.consumer["username"]), textCell(row.consumer["custom_id"]), strconv.FormatInt(row.requests.Total(), 10)}
		for _, n := range row.requests {
			record = append(record, strconv.FormatInt(n, 10))
		}
		records = append(records, record)
	}
	var b strings.Builder
	_ = csv.NewWriter(&b).WriteAll(records) // a Builder never fails
	return b.String()
}

// formulaStart matches where a spreadsheet could see a formula: at the start of a cell, or after what
// separates cells or rows in another locale.
var formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([\p{Z}"]*[-+=@＝＋－＠])`)

// textCell prevents CSV injection with an apostrophe.
func textCell(value any) string {
	text, _ := value.(string)
	return formulaStart.ReplaceAllString(text, "$1'$2")
}
