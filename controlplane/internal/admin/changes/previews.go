package changes

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

// maxSmallBody is the largest body of a small preview, in uncompressed bytes.
const maxSmallBody = 256 << 10

// LimitPreviews wraps a handler so that a preview waits for its turn; see batch.Previews.
func (a *API) LimitPreviews(handle rest.Handler) rest.Handler {
	run := func(c *rest.Call) (rest.Response, error) { return a.runPreview(c, handle) }

	return func(c *rest.Call) (rest.Response, error) {
		isDryRun := c.Flags[rest.FlagDryRun] && WritesConfiguration(c)
		switch {
		case !isDryRun && c.Pattern != PathRollbackPreview:
			return handle(c)
		case rest.TakesDocument(c.Pattern):
			return a.loads.cancelOnStop(run)(c)
		}
		return run(c)
	}
}

func (a *API) runPreview(c *rest.Call, handle rest.Handler) (out rest.Response, err error) {
	upload := a.transfers.begin(http.NewResponseController(c.Writer).SetReadDeadline)
	defer upload.end()
	body, err := a.receiveBody(c, upload)
	if err != nil {
		return out, err
	}

	run := a.previews.Run
	if body.Bytes() > maxSmallBody {
		run = a.previews.RunLarge
	}

	err = takeTurn(c, run, func(ctx context.Context) (err error) {
		attempt := *c
		attempt.Ctx = ctx
		attempt.Request = c.Request.WithContext(ctx)
		attempt.Request.Body = io.NopCloser(body.NewReader())
		out, err = handle(&attempt)
		return err
	})
	return out, err
}

// takeTurn calls job through run, a method of batch.Previews, which may call it a second time.
func takeTurn(c *rest.Call, run func(context.Context, func(context.Context) error) error, job func(context.Context) error) error {
	header := c.Writer.Header().Clone()
	err := run(c.Ctx, func(ctx context.Context) error {
		clear(c.Writer.Header()) // an earlier attempt may have added warnings
		maps.Copy(c.Writer.Header(), header)
		return job(ctx)
	})

	if errors.Is(err, batch.ErrBusy) {
		busy := rest.MessageResponse(http.StatusTooManyRequests, err.Error())
		busy.Header = [][2]string{{"Retry-After", "30"}}
		return rest.ResponseError{Response: busy}
	}
	return err
}

// receiveBody reads the whole body before a preview takes its turn, so that a slow client delays no other.
func (a *API) receiveBody(c *rest.Call, upload *transfer) (*spool.Spool, error) {
	client, err := a.openBody(c)
	if err != nil {
		return nil, err
	}

	body := a.codec.New()
	buffer := make([]byte, 32<<10)
	for {
		n, err := upload.awaitClient(client.Read, buffer)
		_, _ = body.Write(buffer[:n]) // it never fails
		if errors.Is(err, io.EOF) {
			return body, nil
		}

		if err == nil && body.Bytes() > maxSmallBody {
			err = upload.resize(c.Ctx, body.Memory())
		}
		if err != nil {
			return nil, err
		}
	}
}
