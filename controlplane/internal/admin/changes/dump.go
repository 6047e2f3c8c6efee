package changes

import (
	"context"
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
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxSmallDump is the size in bytes up to which a dump is an ordinary response, and not a transfer.
const maxSmallDump = 1 << 20

func (a *API) dumpConfig(c *rest.Call) (rest.Response, error) {
	if _, err := beginSync(c, "", access.Read); err != nil {
		return rest.Response{}, err
	}
	o, err := parseDumpOptions(c.Request.URL.Query())
	if err != nil {
		return rest.Response{}, err
	}

	return a.respondWithDump(c, func(ctx context.Context, w io.Writer) error {
		ctx = declarative.WithWarnings(ctx, func(line string) { c.Writer.Header().Add(rest.HeaderWarning, rest.HeaderSafe(line)) })
		return a.o.Declarative.WriteDump(ctx, w, c.WorkspaceName, o)
	})
}

// respondWithDump waits for a turn, and returns the JSON that render writes.
//
// A dump is complete before its first byte is sent, so a failure gets its own status and no client holds a
// transaction. Meanwhile it is compressed in memory, because its secrets must not reach a disk.
func (a *API) respondWithDump(c *rest.Call, render func(context.Context, io.Writer) error) (rest.Response, error) {
	download := a.transfers.begin(http.NewResponseController(c.Writer).SetWriteDeadline)
	context.AfterFunc(c.Request.Context(), download.end) // the response may never be written

	var text *spool.Spool
	err := takeTurn(c, a.dumps.Run, func(ctx context.Context) error {
		text = a.codec.New()
		if err := render(ctx, text); err != nil {
			return err
		}
		if text.Bytes() <= maxSmallDump {
			return nil
		}
		return download.resize(ctx, text.Memory()) // it keeps its turn, which bounds the dumps that wait here
	})
	if err != nil {
		download.end()
		return rest.Response{}, err
	}

	if text.Bytes() <= maxSmallDump {
		var body strings.Builder
		if _, err := io.Copy(&body, text.NewReader()); err != nil {
			return rest.Response{}, err
		}
		return rest.OK(rest.RawBody{ContentType: rest.ContentTypeJSON, Content: body.String()})
	}

	return rest.OK(rest.RawStream{ContentType: rest.ContentTypeJSON, Size: text.Bytes(), Write: func(w io.Writer) error {
		defer download.end()
		return text.Drain(func(piece []byte) error {
			_, err := download.awaitClient(w.Write, piece)
			return err
		})
	}})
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

	return a.respondWithDump(c, func(ctx context.Context, w io.Writer) error {
		if _, err := io.WriteString(w, `{"config":"`); err != nil {
			return err
		}
		if err := a.o.Declarative.WriteExport(ctx, jsonStringWriter{w}, c.WorkspaceName); err != nil {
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
