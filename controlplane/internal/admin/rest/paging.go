package rest

import (
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Page sizes of lists.
const (
	DefaultPageSize = 100
	MaxPageSize     = 1000
)

// Query parameters of lists that open-source Kong does not have.
const (
	ParamNameContains = "name_contains"
	ParamExpand       = "expand"
	paramSearch       = "search"
	paramSortBy       = "sort_by"
	paramSortDesc     = "sort_desc"
)

// listParameters are the parameters of a list that the link to its next page repeats.
var listParameters = []string{"tags", "size", ParamNameContains, paramSearch, paramSortBy, paramSortDesc, ParamExpand}

// parseSearch parses the parameters that search and sort a list of entities into o.
func parseSearch(query url.Values, o *catalog.ListOptions) error {
	o.Search = query.Get(paramSearch)
	o.SortBy = query.Get(paramSortBy)
	switch query.Get(paramSortDesc) {
	case "1", "true":
		o.SortDesc = true
	case "", "0", "false":
	default:
		return NewError(http.StatusBadRequest, paramSortDesc+": expected true or false")
	}
	return nil
}

// ParsePaging parses the size and offset parameters.
func ParsePaging(query url.Values) (size int, offset string, err error) {
	size = DefaultPageSize
	if query.Has("size") {
		n, err := strconv.ParseFloat(query.Get("size"), 64)
		if err != nil {
			return 0, "", &reject.Error{Code: reject.CodeInvalidSize, Name: "invalid size", Message: "size must be a number"}
		}
		if n != math.Trunc(n) || n < 1 || n > MaxPageSize {
			return 0, "", &reject.Error{
				Code:    reject.CodeInvalidSize,
				Name:    "invalid size",
				Message: "size must be an integer between 1 and " + strconv.Itoa(MaxPageSize),
			}
		}
		size = int(n)
	}

	offset = query.Get("offset")
	if query.Has("offset") && offset == "" {
		return 0, "", InvalidOffset(offset)
	}
	return size, offset, nil
}

// InvalidOffset returns Kong's error for a malformed offset.
func InvalidOffset(offset string) error {
	return &reject.Error{
		Code:    reject.CodeInvalidOffset,
		Name:    "invalid offset",
		Message: "'" + offset + "' is not a valid offset: bad json encoding",
	}
}

// PageBody returns the body of a list response, with a link to the next page. If topLevel is false, the
// link omits size, as Kong does for nested lists. It also repeats the list's own parameters.
func PageBody(c *Call, p catalog.Page, query url.Values, topLevel bool, own ...string) schema.Object {
	out := schema.Object{"next": nil}
	if p.JSON != nil {
		out["data"] = encodedList(p.JSON)
	} else {
		list := make([]any, len(p.Entities))
		for i, o := range p.Entities {
			list[i] = o
		}
		out["data"] = list
	}

	if p.Next != "" {
		next := []string{"offset=" + url.QueryEscape(p.Next)}
		for _, name := range slices.Concat(listParameters, own, c.filters) {
			value := query.Get(name)
			if name == "tags" && value == "" {
				value = strings.Join(query["tags[]"], ",")
			}
			nestedSize := name == "size" && !topLevel
			unusedDirection := name == paramSortDesc && query.Get(paramSortBy) == ""
			if value != "" && !nestedSize && !unusedDirection {
				next = append(next, name+"="+strings.ReplaceAll(url.QueryEscape(value), "+", "%20"))
			}
		}
		out["offset"] = p.Next
		out["next"] = c.Path() + "?" + strings.Join(next, "&")
	}

	return out
}

// ForEachEntity calls fn for every entity that o selects.
func ForEachEntity(c *Call, in catalog.API, def *entity.Def, o catalog.ListOptions, fn func(e schema.Object) error) error {
	o.Size = MaxPageSize
	for {
		page, err := in.List(c.Ctx, def, o)
		if err != nil {
			return err
		}
		for _, e := range page.Entities {
			if err := fn(e); err != nil {
				return err
			}
		}
		o.Offset = page.Next
		if page.Next == "" {
			return nil
		}
	}
}
