package rest

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ParseList parses the parameters that page, filter and sort a list of entities in a scope. own are the further
// parameters that the caller reads. It refuses all others.
func (c *Call) ParseList(def *entity.Def, scope catalog.Scope, own ...string) (o catalog.ListOptions, err error) {
	common := []string{"size", "offset", "tags", "tags[]", ParamNameContains, paramSearch, paramSortBy, paramSortDesc}
	filters := FieldFilters(c.Kinds(), def, own...)
	query, err := c.parseListQuery(slices.Sorted(maps.Keys(filters)), slices.Concat(common, own))
	if err != nil {
		return o, err
	}

	o = catalog.ListOptions{Scope: scope, NameContains: query.Get(ParamNameContains)}
	if o.Equal, err = c.parseFieldFilters(query, filters); err != nil {
		return o, err
	}
	o.Size, o.Offset, err = ParsePaging(query)
	if err != nil {
		return o, err
	}
	if err := parseSearch(query, &o); err != nil {
		return o, err
	}
	o.Tags, o.AnyTag, err = parseTagFilter(query)
	return o, err
}

// parseTagFilter parses the tags parameter: a,b matches all tags and a/b matches any.
func parseTagFilter(query url.Values) (list []string, either bool, err error) {
	given := query.Has("tags")
	filter := query.Get("tags")
	if !given && query.Has("tags[]") {
		given = true
		filter = strings.Join(query["tags[]"], ",")
	}
	if !given {
		return nil, false, nil
	}

	separator := ","
	either = strings.Contains(filter, "/")
	if either {
		separator = "/"
	}

	if filter == "" {
		return nil, false, invalidTagsError("cannot be null")
	}

	list = strings.Split(filter, separator)
	for i, tag := range list {
		// The last tag may be empty; it matches no entity.
		mayBeEmpty := i > 0 && i == len(list)-1
		if !isTag(tag) || (tag == "" && !mayBeEmpty) {
			return nil, false, invalidTagsError("invalid filter syntax")
		}
	}

	if len(list) > MaxTags {
		return nil, false, invalidTagsError("cannot query more than " + strconv.Itoa(MaxTags) + " tags")
	}
	return list, either, nil
}

// MaxTags limits the tags in a filter, as in Kong.
const MaxTags = 5

// isTag reports whether all bytes of s are valid in a tag.
func isTag(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == ',' || c == '/' || c == 0x7f || c > 0xf4 {
			return false
		}
	}
	return true
}

func invalidTagsError(reason string) error {
	return &reject.Error{
		Code:    reject.CodeInvalidOptions,
		Name:    "invalid options",
		Message: "invalid option (tags: " + reason + ")",
		Fields:  schema.Object{"tags": reason},
	}
}
