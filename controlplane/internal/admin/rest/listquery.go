package rest

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// kongListParameters are the parameters that Kong's clients may add to any list. None of them selects rows.
var kongListParameters = []string{"size", "offset", paramSortBy, paramSortDesc, "counter"}

// parseListQuery returns the query of a list that has the given filters by field, and other parameters. It refuses
// whatever the list would ignore, because a script may delete the rows that it believes to have selected.
func (c *Call) parseListQuery(filters, others []string) (url.Values, error) {
	query, err := url.ParseQuery(c.Request.URL.RawQuery)
	if err != nil {
		return nil, NewError(http.StatusBadRequest, "cannot parse the query: "+err.Error())
	}

	c.filters = nil
	for _, name := range slices.Sorted(maps.Keys(query)) {
		isFilter := slices.Contains(filters, filterOf(name, filters))
		isKnown := slices.Contains(others, name) || slices.Contains(kongListParameters, name) || slices.Contains(proxyCredentials, name)
		switch {
		case !isFilter && !isKnown:
			return nil, unknownParameterError(name, filters)
		case len(slices.Compact(slices.Clone(query[name]))) > 1 && name != "tags[]":
			return nil, NewError(http.StatusBadRequest, name+": given more than once, with different values")
		case isFilter && query.Get(name) == "":
			return nil, NewError(http.StatusBadRequest, name+" must be an unempty string") // Kong's text for custom_id
		case isFilter:
			c.filters = append(c.filters, name)
		}
	}

	if query.Has("tags") && query.Has("tags[]") {
		return nil, invalidTagsError("cannot be used with tags[]")
	}
	return query, nil
}

// filterOf returns the filter that a parameter stands for. For example, Konga's route_id stands for route.id, unless
// route_id is itself among the filters.
func filterOf(name string, filters []string) string {
	reference, isID := strings.CutSuffix(name, "_id")
	if isID && !slices.Contains(filters, name) {
		return reference + ".id"
	}
	return name
}

// withoutCacheBuster returns a read without the query parameter "_", which jQuery adds to bypass the browser's cache.
func withoutCacheBuster(r *http.Request) *http.Request {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !isRead || !strings.Contains(r.URL.RawQuery, "_=") {
		return r
	}
	arguments := slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(a string) bool { return strings.HasPrefix(a, "_=") })
	r = r.Clone(r.Context())
	r.URL.RawQuery = strings.Join(arguments, "&")
	return r
}

func unknownParameterError(name string, filters []string) error {
	advice := "this list has no filters by field"
	if len(filters) > 0 {
		advice = "this list filters by " + strings.Join(filters, ", ")
	}
	return NewError(http.StatusBadRequest, fmt.Sprintf("unknown query parameter %.100q; %s", name, advice))
}

// RowFilter is ParseList for a list of records that are not entities, such as admin tokens. It returns a function that
// reports whether a rendered row has the values that the query gives for any of the fields.
func (c *Call) RowFilter(fields []string, others ...string) (func(row schema.Object) bool, error) {
	query, err := c.parseListQuery(fields, others)
	if err != nil {
		return nil, err
	}

	return func(row schema.Object) bool {
		for _, name := range c.filters {
			if v := schema.Get(row, filterOf(name, fields)); v == nil || fmt.Sprint(v) != query.Get(name) {
				return false
			}
		}
		return true
	}, nil
}

// FilteredRows responds with the rows that RowFilter accepts, as a single page.
func (c *Call) FilteredRows(rows []any, fields ...string) (Response, error) {
	accepts, err := c.RowFilter(fields)
	if err != nil {
		return Response{}, err
	}
	rows = slices.DeleteFunc(rows, func(v any) bool {
		row, _ := v.(schema.Object)
		return !accepts(row)
	})
	return OK(schema.Object{"data": rows, "next": nil})
}
