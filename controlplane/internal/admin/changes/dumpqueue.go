package changes

import (
	"context"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/memlimit"
)

const (
	// dumpMemory is the share of the memory limit, in bytes, for each dump that reads the store.
	dumpMemory = 256 << 20
	// heldPerReader is the number of dumps in memory for each one that may read the store.
	heldPerReader = 4
	// smallDump is the size in bytes up to which a dump is an ordinary response, whose client holds no slot.
	smallDump = 1 << 20
	// dumpStallTimeout is how long the client of a larger dump may read nothing.
	dumpStallTimeout = time.Minute
)

// dumpQueue bounds the memory of dumps and exports. Those beyond its slots wait.
//
// A dump is complete before its first byte is sent, so a failure gets its own status and no client holds a
// transaction. Meanwhile it is compressed in memory, because its secrets must not reach a disk.
type dumpQueue struct {
	codec *spool.Codec
	// reading has a slot for each dump that reads the store, and held for each one until it is sent.
	reading, held dumpSlots
}

func newDumpQueue(codec *spool.Codec, minReaders int) *dumpQueue {
	readers := min(runtime.GOMAXPROCS(0), int(memlimit.Limit()/dumpMemory))
	readers = max(readers, minReaders)
	return &dumpQueue{codec: codec, reading: make(dumpSlots, readers), held: make(dumpSlots, heldPerReader*readers)}
}

// respond returns the JSON that render writes.
func (q *dumpQueue) respond(c *rest.Call, render func(io.Writer) error) (rest.Response, error) {
	release, err := q.held.acquire(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}
	context.AfterFunc(c.Request.Context(), release) // after a panic, or if the response is never written

	text, err := q.read(c.Ctx, render)
	if err != nil {
		release()
		return rest.Response{}, err
	}

	if text.Bytes() <= smallDump {
		defer release()
		var body strings.Builder
		if _, err := io.Copy(&body, text.NewReader()); err != nil {
			return rest.Response{}, err
		}
		return rest.OK(rest.RawBody{ContentType: rest.ContentTypeJSON, Content: body.String()})
	}

	return rest.OK(rest.RawStream{ContentType: rest.ContentTypeJSON, Size: text.Bytes(), Write: func(w io.Writer) error {
		defer release()
		control := http.NewResponseController(c.Writer)
		return text.Drain(func(piece []byte) error {
			_ = control.SetWriteDeadline(time.Now().Add(dumpStallTimeout)) // the memory bound holds without deadlines too
			_, err := w.Write(piece)
			return err
		})
	}})
}

func (q *dumpQueue) read(ctx context.Context, render func(io.Writer) error) (*spool.Spool, error) {
	release, err := q.reading.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	text := q.codec.New()
	return text, render(text)
}

// dumpSlots is a counting semaphore.
type dumpSlots chan struct{}

// acquire waits for a slot. release may be called more than once.
func (s dumpSlots) acquire(ctx context.Context) (release func(), err error) {
	select {
	case s <- struct{}{}:
		return sync.OnceFunc(func() { <-s }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
