package rest

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// FieldFilters returns the fields by which a kind's lists filter, by the name of the parameter. A reference has
// several, such as service, service.id and service.name. A field that is named like one of own, or like a parameter of
// all lists, has none.
func FieldFilters(kinds *entity.Kinds, def *entity.Def, own ...string) map[string]*schema.Field {
	taken := slices.Concat(listParameters, kongListParameters, own)
	filters := map[string]*schema.Field{}
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		isHashed := f.Name == def.Traits.Password.Field // no value would equal what is stored
		if f.Hidden || f.Transient || isHashed || slices.Contains(taken, f.Name) {
			continue
		}

		switch f.Type {
		case schema.String, schema.Integer, schema.Number, schema.Boolean:
			filters[f.Name] = f
		case schema.Foreign:
			filters[f.Name] = f
			filters[f.Name+".id"] = f
			if parent := kinds.ByKind(f.Reference); parent != nil && parent.Schema.EndpointKey != "" {
				filters[f.Name+"."+parent.Schema.EndpointKey] = f
			}
		}
	}
	return filters
}

// parseFieldFilters returns the value of catalog.ListOptions.Equal for the filters that parseListQuery has found.
func (c *Call) parseFieldFilters(query url.Values, filters map[string]*schema.Field) (map[string]any, error) {
	equal := map[string]any{}
	for _, name := range c.filters {
		filter := filterOf(name, slices.Collect(maps.Keys(filters)))
		f := filters[filter]
		if equal[f.Name] != nil {
			return nil, NewError(http.StatusBadRequest, name+": another parameter also filters by "+f.Name)
		}

		value, err := c.parseFilterValue(filter, f, query.Get(name))
		if err != nil {
			return nil, err
		}
		equal[f.Name] = value
	}
	return equal, nil
}

func (c *Call) parseFilterValue(name string, f *schema.Field, text string) (any, error) {
	switch f.Type {
	case schema.Foreign:
		return c.findParentID(name, c.Kinds().ByKind(f.Reference), text)
	case schema.Boolean:
		value, err := strconv.ParseBool(text)
		if err != nil {
			return nil, NewError(http.StatusBadRequest, name+": expected true or false")
		}
		return value, nil
	case schema.Integer, schema.Number:
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, NewError(http.StatusBadRequest, name+": expected a number")
		}
		return value, nil
	}

	if f.UUID {
		return strings.ToLower(text), nil
	}
	return text, nil
}

// findParentID returns the ID of the entity that a filter by a reference names. For an unknown name, it returns an ID
// that nothing refers to.
func (c *Call) findParentID(parameter string, parent *entity.Def, text string) (string, error) {
	_, member, _ := strings.Cut(parameter, ".")
	if IsUUID(text) && (member == "" || member == "id") {
		return strings.ToLower(text), nil
	}
	if member == "id" || parent == nil || parent.Schema.EndpointKey == "" {
		return "", NewError(http.StatusBadRequest, parameter+": expected a UUID")
	}

	if g := c.Caller.Grant; g != nil && g.Masked && audit.HasSecretKey(parent) {
		return "", secretFilterError(parameter)
	}

	o, err := c.Catalog().Get(c.Ctx, parent, catalog.Key{Value: text}, catalog.Scope{})
	if IsNotFound(err) {
		o = schema.Object{"id": "none", parent.Schema.EndpointKey: text}
	} else if err != nil {
		return "", err
	}

	// A caller who may not read the entity does not learn whether it exists.
	if !c.CanReadEntity(c.WorkspaceName, parent, o) && !c.CanReadEntityByName(c.WorkspaceName, parent, o) {
		return "", NewError(
			http.StatusForbidden,
			fmt.Sprintf("%s: your role may not read /%s by this name; give the id", parameter, parent.Schema.Collection()),
		)
	}
	return schema.GetString(o, "id"), nil
}
