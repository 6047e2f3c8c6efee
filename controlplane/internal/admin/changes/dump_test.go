package changes

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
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
	a := Register(&rest.Router{}, Options{MaxBody: 1 << 20, Memory: 1 << 30})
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

	done := make(chan error, 1)
	go func() {
		_, err := a.runPreview(c, func(*rest.Call) (rest.Response, error) { return rest.OK(nil) })
		done <- errors.Join(err, server.Close())
	}()
	if _, err := client.Write(make([]byte, 2*maxSmallBody)); err != nil {
		t.Error(err)
	}
	return client, done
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
		a := Register(&rest.Router{}, Options{MaxBody: 1 << 20, Memory: 1 << 30})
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

func TestTransfersWaitForASlowClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTightAPI()
		slow := startDownload(t, a)
		waited := make(chan error, 1)
		go func() {
			upload, uploaded := startUpload(t, a)
			waited <- errors.Join(upload.Close(), <-uploaded, startDownload(t, a).finish())
		}()

		for range 3 {
			time.Sleep(stallTime / 2)
			_, _ = io.CopyN(io.Discard, slow.client, minProgress+64<<10)
		}
		if len(waited) > 0 {
			t.Error("a large preview ran past the limit")
		}

		_, err := a.respondWithDump(newDumpCall(t.Context(), httptest.NewRecorder()), func(context.Context, io.Writer) error { return nil })
		if err := errors.Join(err, slow.finish(), <-waited); err != nil {
			t.Errorf("got %v, want a small dump, the slow one and those that waited", err)
		}
	})
}

func TestUploadsThatFillTheMemoryAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTightAPI()
		began := time.Now()

		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				upload, uploaded := startUpload(t, a)
				time.Sleep(time.Second)
				_, err := upload.Write(make([]byte, maxSmallBody))
				if err := errors.Join(err, upload.Close(), <-uploaded); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()

		if took := time.Since(began); took >= stallTime {
			t.Errorf("the uploads took %v, want no wait for a stall", took)
		}
	})
}

func TestStalledClientGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTightAPI()
		stalled := startDownload(t, a)

		upload, uploaded := startUpload(t, a)
		if err := <-stalled.result; err == nil {
			t.Error("the stalled download succeeded, want an error")
		}

		var trickle sync.WaitGroup
		defer trickle.Wait()
		trickle.Go(func() {
			for err := error(nil); err == nil; _, err = upload.Write([]byte("x")) {
				time.Sleep(7 * time.Second)
			}
		})

		if err := startDownload(t, a).finish(); err != nil {
			t.Error(err)
		}
		if got, _ := errors.AsType[rest.ResponseError](<-uploaded); got.Status != http.StatusRequestTimeout {
			t.Errorf("the trickling upload got %v, want 408", got)
		}
	})
}
