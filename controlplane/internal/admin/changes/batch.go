package changes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// slowBatch is the time after which the dry run of a batch, such as one that hashes passwords, counts as a large preview.
// If it ran alongside other slow dry runs, it could exceed batch.MaxDuration although the real write would not.
const slowBatch = time.Second

// handleBatch applies operations as one revision.
func (a *API) handleBatch(c *rest.Call) (rest.Response, error) {
	var in struct {
		Operations json.RawMessage `json:"operations"`
	}
	if err := c.DecodeJSON(a.o.MaxBody, &in); err != nil {
		return rest.Response{}, err
	}

	if c.Flags[rest.FlagDryRun] {
		recorded, err := a.recordBatch(c, in.Operations)
		if err != nil {
			return rest.Response{}, err
		}
		return a.dryRunResponse(c, recorded)
	}

	run, err := newBatch(c, in.Operations)
	if err != nil {
		return rest.Response{}, err
	}

	p, err := a.o.Batches.Run(c.Ctx, store.Info{Summary: fmt.Sprintf("batch of %d operations", len(run.operations))}, run.apply)
	if err != nil {
		return rest.Response{}, err
	}

	return c.FinishWrite(p, rest.Response{
		Status: http.StatusOK,
		Header: [][2]string{{rest.HeaderETag, rest.RevisionTag(p)}},
		Body:   rest.RawBody{ContentType: rest.ContentTypeJSON, Content: fmt.Sprintf(`{"revision":%d,"results":[%s]}`, p.Revision, run.results[1:])},
	})
}

// recordBatch runs the operations without committing them and returns the recorded changes.
func (a *API) recordBatch(c *rest.Call, list json.RawMessage) (*batch.Recorder, error) {
	run, err := newBatch(c, list)
	if err != nil {
		return nil, err
	}
	return a.o.Batches.DryRun(c.Ctx, run.apply)
}

// batchRun holds the operations of one batch request and their results.
type batchRun struct {
	*rest.Call
	operations []batch.Operation
	results    []byte // JSON objects, each preceded by a comma
}

func newBatch(c *rest.Call, list json.RawMessage) (*batchRun, error) {
	operations, err := batch.Parse(list)
	if failed, ok := errors.AsType[*batch.OperationError](err); ok {
		return nil, errorWithIndex(c.ErrorResponse(failed.Err), failed.Index)
	}
	if errors.Is(err, batch.ErrTooMany) {
		return nil, rest.NewError(http.StatusRequestEntityTooLarge, err.Error())
	}
	return &batchRun{Call: c, operations: operations}, err
}

func (b *batchRun) apply(ctx context.Context, tx store.WriteTx) error {
	if err := b.MatchRevision(tx); err != nil {
		return err
	}
	ctx = catalog.WithMaskedErrors(isolation.InBatch(ctx))
	began := time.Now()
	for i := range b.operations {
		out, err := b.dispatch(ctx, &b.operations[i])
		if err != nil {
			out = b.ErrorResponse(b.MapIsolationError(err))
		}
		if out.Status >= http.StatusBadRequest {
			return errorWithIndex(out, i)
		}
		body, err := rest.EncodeJSON(out.Body)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		b.results = fmt.Appendf(b.results, `,{"status":%d,"body":%s}`, out.Status, body)
		if len(b.results) > batch.MaxResults || time.Since(began) > batch.MaxDuration {
			return errorWithIndex(rest.MessageResponse(http.StatusRequestEntityTooLarge,
				fmt.Sprintf("the batch exceeds the limit of %v or %d MiB of results: split it", batch.MaxDuration, batch.MaxResults>>20)), i)
		}

		remaining := i < len(b.operations)-1
		if remaining && time.Since(began) > slowBatch {
			if err := batch.MarkLarge(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// dispatch authorizes and runs an operation as if it were a request of its own.
func (b *batchRun) dispatch(ctx context.Context, op *batch.Operation) (rest.Response, error) {
	c, e, err := b.Subcall(ctx, op)
	if err != nil {
		return rest.Response{}, err
	}

	handle := e.Methods[op.Method]
	if handle == nil {
		return rest.MessageResponse(http.StatusMethodNotAllowed, rest.MsgMethodNotAllowed), nil
	}

	// Other endpoints have effects that a transaction cannot undo.
	if e.Scope.Unmaskable || !e.Transactional {
		return rest.Response{}, schema.Violate("path", "only entity endpoints can be part of a batch, not "+e.Pattern)
	}
	if err := c.ParseFlags(e); err != nil {
		return rest.Response{}, err
	}

	out, err := handle(c)
	if err != nil {
		out = c.HandlerErrorResponse(err)
	}
	if h := b.Writer.Header(); len(h[rest.HeaderWarning]) > rest.MaxWarnings {
		h[rest.HeaderWarning] = h[rest.HeaderWarning][:rest.MaxWarnings]
	}
	return out, nil
}

// errorWithIndex turns an operation's error response into the batch's error by adding its index.
func errorWithIndex(out rest.Response, index int) error {
	body, isObject := out.Body.(schema.Object)
	if !isObject {
		body = schema.Object{"message": http.StatusText(out.Status)}
	}
	body = schema.Clone(body) // some responses are shared
	body["index"] = index
	return rest.ResponseError{Response: rest.Response{Status: out.Status, Body: body}}
}
