package changes

import (
	"io"
	"net/http"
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
	return a.dumpQueueOf(c, o.Selection).respond(c, func(w io.Writer) error { return a.o.Declarative.WriteDump(ctx, w, c.WorkspaceName, o) })
}

func (a *API) dumpQueueOf(c *rest.Call, s bulk.Selection) *dumpQueue {
	isDefault := c.WorkspaceName == "" || c.WorkspaceName == access.DefaultWorkspace
	if isDefault && len(s.Tags) == 0 && !s.SkipConsumers {
		return a.wholeDumps
	}
	return a.partialDumps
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

func (a *API) exportConfig(c *rest.Call) (rest.Response, error) {
	if a.o.Declarative == nil {
		return rest.Response{}, rest.NewError(http.StatusBadRequest, msgNoDeclarative)
	}

	return a.dumpQueueOf(c, bulk.Selection{}).respond(c, func(w io.Writer) error {
		if _, err := io.WriteString(w, `{"config":"`); err != nil {
			return err
		}
		if err := a.o.Declarative.WriteExport(c.Ctx, jsonStringWriter{w}, c.WorkspaceName); err != nil {
			return err
		}
		_, err := io.WriteString(w, `"}`)
		return err
	})
}

// jsonStringWriter escapes the content of a JSON string. A write must not end within a character.
type jsonStringWriter struct{ w io.Writer }

// Write implements io.Writer.
func (j jsonStringWriter) Write(p []byte) (int, error) {
	quoted, _ := schema.EncodeJSON(string(p)) // strings always encode
	if _, err := j.w.Write(quoted[1 : len(quoted)-1]); err != nil {
		return 0, err
	}
	return len(p), nil
}
