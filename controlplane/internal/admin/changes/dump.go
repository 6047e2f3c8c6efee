package changes

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (a *API) dumpConfig(c *rest.Call) (rest.Response, error) {
	if _, err := beginSync(c, "", access.Read); err != nil {
		return rest.Response{}, err
	}
	o, err := parseDumpOptions(c.Request.URL.Query())
	if err != nil {
		return rest.Response{}, err
	}
	ctx := declarative.WithWarnings(c.Ctx, func(line string) { c.Writer.Header().Add(rest.HeaderWarning, rest.HeaderSafe(line)) })
	document, err := a.o.Declarative.Dump(ctx, c.WorkspaceName, o)
	if err != nil {
		return rest.Response{}, err
	}
	return rest.OK(document)
}

func parseDumpOptions(query url.Values) (o bulk.DumpOptions, err error) {
	for _, list := range query["tags"] {
		o.Tags = append(o.Tags, strings.Split(list, ",")...)
	}
	if slices.Contains(o.Tags, "") {
		return o, schema.Violate("tags", "expected tags separated by commas")
	}
	for name, flag := range map[string]*bool{"skip_consumers": &o.SkipConsumers, "no_ids": &o.NoIDs} {
		*flag, err = strconv.ParseBool(query.Get(name))
		if err != nil && query.Has(name) {
			return o, schema.Violate(name, "expected true or false")
		}
	}
	return o, nil
}
