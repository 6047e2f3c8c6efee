package changes

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
)

// pipedResponse is a response whose client is the other end of a net.Pipe.
type pipedResponse struct{ net.Conn }

func (pipedResponse) Header() http.Header { return http.Header{} }

func (pipedResponse) WriteHeader(int) {}

func newDumpCall(ctx context.Context, w http.ResponseWriter) *rest.Call {
	return &rest.Call{Ctx: ctx, Writer: w, Request: httptest.NewRequestWithContext(ctx, http.MethodGet, rest.PathSync, nil)}
}

func renderLargeDump(_ context.Context, w io.Writer) error {
	_, err := io.WriteString(w, strings.Repeat("x", maxSmallDump+1))
	return err
}

// newTightAPI returns an API with room for one transfer.
func newTightAPI() *API {
	a := Register(&rest.Router{}, Options{})
	a.transfers.limit = 0
	return a
}

// download is a large dump that is being sent.
type download struct {
	client net.Conn
	result chan error
}

func startDownload(t *testing.T, a *API) download {
	t.Helper()
	server, client := net.Pipe()
	out, err := a.respondWithDump(newDumpCall(t.Context(), pipedResponse{server}), renderLargeDump)
	stream, _ := out.Body.(rest.RawStream)
	if err != nil || stream.Size != maxSmallDump+1 {
		t.Fatalf("respondWithDump() = a stream of %d bytes, %v, want %d bytes", stream.Size, err, maxSmallDump+1)
	}

	d := download{client: client, result: make(chan error, 1)}
	go func() { d.result <- errors.Join(stream.Write(server), server.Close()) }()
	return d
}

func (d download) finish() error {
	_, _ = io.Copy(io.Discard, d.client)
	return <-d.result
}

// startUpload sends the start of a large preview's body. Closing the client sends the end.
func startUpload(t *testing.T, a *API) (client net.Conn, result <-chan error) {
	server, client := net.Pipe()
	c := newDumpCall(t.Context(), pipedResponse{server})
	c.Request.Body = server
	a.o.MaxBody = 1 << 20

	done := make(chan error, 1)
	go func() {
		_, err := a.runPreview(c, func(*rest.Call) (rest.Response, error) { return rest.OK(nil) })
		done <- errors.Join(err, server.Close())
	}()
	_, _ = client.Write(make([]byte, 2*maxSmallBody)) // it fails if the preview is refused
	return client, done
}

func wantStatus(t *testing.T, what string, err error, status int) {
	t.Helper()
	if got, _ := errors.AsType[rest.ResponseError](err); got.Status != status {
		t.Errorf("%s: got %v, want %d", what, err, status)
	}
}

func TestFailedDumpHasNoBodyAndHoldsNoMemory(t *testing.T) {
	a := newTightAPI()
	failure := errors.New("damaged entity")
	out, err := a.respondWithDump(newDumpCall(t.Context(), httptest.NewRecorder()), func(ctx context.Context, w io.Writer) error {
		return errors.Join(renderLargeDump(ctx, w), failure)
	})
	if !errors.Is(err, failure) || out.Body != nil || a.transfers.used > 0 {
		t.Errorf("respondWithDump() = %T, %v with %d bytes held, want only the error", out.Body, err, a.transfers.used)
	}
}

func TestPausedTransfersContinueWhileThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := Register(&rest.Router{}, Options{})
		paused := startDownload(t, a)
		upload, uploaded := startUpload(t, a)
		time.Sleep(time.Hour)

		other := startDownload(t, a)
		if err := errors.Join(other.finish(), paused.finish(), upload.Close(), <-uploaded); err != nil {
			t.Error(err)
		}
		if a.transfers.used != 0 || len(a.transfers.open) > 0 {
			t.Errorf("%d transfers still hold %d bytes, want none", len(a.transfers.open), a.transfers.used)
		}
	})
}

func TestSlowClientKeepsItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTightAPI()
		slow := startDownload(t, a)
		for range 5 {
			time.Sleep(stallTime / 2)
			_, err := a.respondWithDump(newDumpCall(t.Context(), httptest.NewRecorder()), renderLargeDump)
			wantStatus(t, "a dump", err, http.StatusTooManyRequests)
			_, refused := startUpload(t, a)
			wantStatus(t, "a preview", <-refused, http.StatusTooManyRequests)

			_, _ = io.CopyN(io.Discard, slow.client, 64<<10)
		}

		_, err := a.respondWithDump(newDumpCall(t.Context(), httptest.NewRecorder()), func(context.Context, io.Writer) error { return nil })
		if err := errors.Join(err, slow.finish()); err != nil {
			t.Errorf("a small dump and the slow one: got %v, want both", err)
		}
	})
}

func TestStalledClientGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTightAPI()
		stalled := startDownload(t, a)
		time.Sleep(stallTime + time.Second)

		_, uploaded := startUpload(t, a)
		if err := <-stalled.result; err == nil {
			t.Error("the stalled download succeeded, want an error")
		}
		time.Sleep(stallTime + time.Second)

		if err := startDownload(t, a).finish(); err != nil {
			t.Error(err)
		}
		wantStatus(t, "the stalled upload", <-uploaded, http.StatusRequestTimeout)
	})
}
