package usageapi

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The orders of a selection, besides usage.Classes.
const (
	byRequests = "requests"
	byName     = "name"
	byQuota    = "quota"
)

// selection searches and sorts the list. The zero value does neither.
type selection struct {
	search, sortBy string
	descending     bool
}

// takeSelection parses the parameters of a selection, and removes them from query.
func takeSelection(query url.Values) (s selection, err error) {
	s.search = query.Get("search")
	s.sortBy = query.Get("sort_by")
	orders := append([]string{byRequests, byName, byQuota}, usage.Classes[:]...)
	if query.Has("sort_by") && !slices.Contains(orders, s.sortBy) {
		return s, badParameter("sort_by", "expected one of: %s", strings.Join(orders, ", "))
	}
	if query.Has("sort_desc") {
		s.descending, err = strconv.ParseBool(query.Get("sort_desc"))
		if err != nil || s.sortBy == "" {
			return s, badParameter("sort_desc", "expected true or false, along with sort_by")
		}
	}
	query.Del("search")
	query.Del("sort_by")
	query.Del("sort_desc")
	return s, nil
}

// parameters returns what a link to another page appends to its query.
func (s selection) parameters() (text string) {
	if s.search != "" {
		text += "&search=" + url.QueryEscape(s.search)
	}
	if s.sortBy != "" {
		text += "&sort_by=" + s.sortBy + "&sort_desc=" + strconv.FormatBool(s.descending)
	}
	return text
}

// matches compares only the names that the caller sees, so that a search cannot probe for others.
func (s selection) matches(row namedRow) bool {
	part := strings.ToLower(s.search)
	has := func(field string) bool {
		return strings.Contains(strings.ToLower(schema.GetString(row.consumer, field)), part)
	}
	return has("username") || has("custom_id") || idOf(row.consumer) == part
}

// needsOnlyCounts reports whether the ledger can make the selection by itself.
func (s selection) needsOnlyCounts() bool {
	return s.search == "" && (s.sortBy == byRequests || slices.Contains(usage.Classes[:], s.sortBy))
}

// rankRows implements pageRows for a selection that needs only counts. It reads only the names on the page.
func (a *api) rankRows(ctx context.Context, c *rest.Call, q usage.Query, s selection, body schema.Object) ([]namedRow, bool, error) {
	order := usage.Order{Ascending: !s.descending}
	if s.sortBy != byRequests {
		order.Class = s.sortBy
	}

	release, err := acquire(ctx, a.scans)
	if err != nil {
		return nil, false, a.unavailable(err)
	}
	defer release()

	ranking, err := a.o.Ledger.Rank(ctx, q, order)
	if err != nil {
		return nil, false, a.unavailable(err)
	}
	body["total"] = renderTotal(ranking.Requests, ranking.Consumers)

	named, err := a.nameRows(c, ranking.Rows)
	return named, q.Offset+q.Size < ranking.Consumers, err
}

func renderTotal(requests usage.Requests, consumers int) schema.Object {
	total := renderRequests(requests)
	total["consumers"] = consumers
	return total
}

// selectRows returns all rows that match, in order, which takes the names of all consumers. It adds their total to body.
func (a *api) selectRows(ctx context.Context, c *rest.Call, q usage.Query, s selection, body schema.Object) ([]namedRow, error) {
	if s.sortBy == byQuota && !c.CanRead(c.WorkspaceName, PathQuotas) {
		return nil, errQuotasDenied
	}
	q.Offset = 0
	q.Size = 0
	all, err := a.readRows(ctx, q)
	if err != nil {
		return nil, a.unavailable(err)
	}
	var rows []namedRow
	var sum usage.Requests
	for part := range slices.Chunk(all, rest.MaxPageSize) {
		named, err := a.nameRows(c, part)
		if err != nil {
			return nil, err
		}
		rows = append(rows, slices.DeleteFunc(named, func(row namedRow) bool { return !s.matches(row) })...)
	}
	for _, row := range rows {
		sum.Add(row.requests)
	}
	body["total"] = renderTotal(sum, len(rows))

	var shares map[string]float64
	if s.sortBy == byQuota {
		var unread int
		if shares, unread, err = a.readShares(ctx, c, rows); err != nil {
			return nil, err
		}
		body["quotas_unread"] = unread
	}
	s.sort(rows, shares)
	return rows, nil
}

// sort keeps the order of equal rows, which is the busiest first. Those without a share of a quota come last.
func (s selection) sort(rows []namedRow, shares map[string]float64) {
	if s.sortBy == "" {
		return
	}

	direction := 1
	if s.descending {
		direction = -1
	}

	class := slices.Index(usage.Classes[:], s.sortBy)
	slices.SortStableFunc(rows, func(a, b namedRow) int {
		switch s.sortBy {
		case byRequests:
			return direction * cmp.Compare(a.requests.Total(), b.requests.Total())
		case byName:
			return direction * strings.Compare(a.sortName(), b.sortName())
		case byQuota:
			x, hasX := shares[idOf(a.consumer)]
			y, hasY := shares[idOf(b.consumer)]
			switch {
			case hasX == hasY:
				return direction * cmp.Compare(x, y)
			case hasX:
				return -1
			}
			return 1
		}

		return direction * cmp.Compare(a.requests[class], b.requests[class])
	})
}

func (r namedRow) sortName() string {
	username, _ := r.consumer["username"].(string)
	customID, _ := r.consumer["custom_id"].(string)
	return strings.ToLower(cmp.Or(username, customID, idOf(r.consumer)))
}
