package changes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
)

const (
	// maxSmallBody is the largest body of a small preview, in uncompressed bytes.
	maxSmallBody = 512 << 10
	// uploadTimeout is how long a large preview waits for each maxSmallBody bytes, while others may wait for it.
	uploadTimeout = 30 * time.Second
	// streamWindow is net/http's default for the unread bytes of one HTTP/2 request.
	streamWindow = 1 << 20
)

// HTTP2Config returns the flow control for a server of the API. With the default, the unread body of one waiting
// preview would stall every upload on its connection.
func HTTP2Config() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxReceiveBufferPerStream:     streamWindow,
		MaxReceiveBufferPerConnection: (batch.MaxWaitingLarge + 2) * streamWindow, // also the running preview, and writes
	}
}

// LimitPreviews wraps a handler so that a preview waits for its turn; see batch.Previews.
func (a *API) LimitPreviews(handle rest.Handler) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		isDryRun := c.Flags[rest.FlagDryRun] && WritesConfiguration(c)
		if !isDryRun && c.Pattern != PathRollbackPreview {
			return handle(c)
		}

		run := a.loads.cancelOnStop(func(c *rest.Call) (rest.Response, error) { return a.runPreview(c, handle) })
		return run(c)
	}
}

func (a *API) runPreview(c *rest.Call, handle rest.Handler) (out rest.Response, err error) {
	start, isWhole, err := readSmallBody(c.Request)
	if err != nil {
		return out, rest.BodyReadError(err)
	}

	run := a.previews.Run
	var remainder io.Reader = http.NoBody
	if !isWhole {
		run = a.previews.RunLarge
		remainder = &pacedBody{call: c}
	}

	header := c.Writer.Header().Clone()
	err = run(c.Ctx, func(ctx context.Context) (err error) {
		clear(c.Writer.Header()) // an earlier attempt may have added warnings
		maps.Copy(c.Writer.Header(), header)

		attempt := *c
		attempt.Ctx = ctx
		attempt.Request = c.Request.WithContext(ctx)
		attempt.Request.Body = io.NopCloser(io.MultiReader(bytes.NewReader(start), remainder))
		out, err = handle(&attempt)
		return err
	})
	if errors.Is(err, batch.ErrBusy) {
		busy := rest.MessageResponse(http.StatusTooManyRequests, err.Error())
		busy.Header = [][2]string{{"Retry-After", "30"}}
		return rest.Response{}, rest.ResponseError{Response: busy}
	}
	return out, err
}

// readSmallBody reads as much of a body as it takes to tell whether it is small, which is then all of it.
func readSmallBody(r *http.Request) (start []byte, isWhole bool, err error) {
	if r.ContentLength > maxSmallBody {
		return nil, false, nil
	}
	start, err = io.ReadAll(io.LimitReader(r.Body, maxSmallBody+1))
	return start, len(start) <= maxSmallBody, err
}

var errSlowUpload = rest.NewError(http.StatusRequestTimeout,
	fmt.Sprintf("request body arrives too slowly: a dry run needs %d KiB every %v", maxSmallBody>>10, uploadTimeout))

// pacedBody reads the body of a call, and enforces uploadTimeout.
type pacedBody struct {
	call   *rest.Call
	read   int
	waited time.Duration
}

func (b *pacedBody) Read(p []byte) (int, error) {
	if b.waited >= uploadTimeout {
		return 0, errSlowUpload
	}

	// A deadline that is set in advance would replace that of StopLoads.
	began := time.Now()
	interrupted := make(chan struct{})
	timer := time.AfterFunc(uploadTimeout-b.waited, func() {
		defer close(interrupted)
		_ = http.NewResponseController(b.call.Writer).SetReadDeadline(time.Now())
	})
	n, err := b.call.Request.Body.Read(p)
	b.waited += time.Since(began)
	if !timer.Stop() {
		<-interrupted
		return 0, errSlowUpload
	}

	b.read += n
	if b.read >= maxSmallBody {
		b.read = 0
		b.waited = 0
	}
	return n, err
}
