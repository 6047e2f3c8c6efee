package changes

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

// pipedResponse is a response whose client is the other end of a net.Pipe.
type pipedResponse struct{ net.Conn }

func (pipedResponse) Header() http.Header { return http.Header{} }

func (pipedResponse) WriteHeader(int) {}

func newDumpCall(ctx context.Context, w http.ResponseWriter) *rest.Call {
	return &rest.Call{Ctx: ctx, Writer: w, Request: httptest.NewRequestWithContext(ctx, http.MethodGet, rest.PathSync, nil)}
}

func renderLargeDump(w io.Writer) error {
	_, err := io.WriteString(w, strings.Repeat("x", smallDump+1))
	return err
}

// sendLargeDump returns the client's end of the connection, and sends the result to done.
func sendLargeDump(t *testing.T, q *dumpQueue, done chan<- error) net.Conn {
	server, client := net.Pipe()
	out, err := q.respond(newDumpCall(t.Context(), pipedResponse{server}), renderLargeDump)
	stream, _ := out.Body.(rest.RawStream)
	if err != nil || stream.Size != smallDump+1 {
		t.Fatalf("respond() = a stream of %d bytes, %v, want %d bytes", stream.Size, err, smallDump+1)
	}
	go func() { done <- errors.Join(stream.Write(server), server.Close()) }()
	return client
}

func TestDumpsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newDumpQueue(spool.NewCodec(), 1)
		proceed := make(chan struct{})
		done := make(chan error, 2*cap(q.held))
		var started atomic.Int64
		for range cap(done) {
			go func() {
				_, err := q.respond(newDumpCall(t.Context(), nil), func(io.Writer) error {
					started.Add(1)
					<-proceed
					return nil
				})
				done <- err
			}()
		}
		synctest.Wait()
		if got := int(started.Load()); got != cap(q.reading) {
			t.Errorf("%d dumps read at once, want %d", got, cap(q.reading))
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := q.respond(newDumpCall(ctx, nil), renderLargeDump); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("respond() = %v, want it to wait until its client leaves", err)
		}

		close(proceed)
		for range cap(done) {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

func TestFailedDumpHasNoBodyAndHoldsNoSlot(t *testing.T) {
	q := newDumpQueue(spool.NewCodec(), 1)
	failure := errors.New("damaged entity")
	out, err := q.respond(newDumpCall(t.Context(), nil), func(w io.Writer) error { return errors.Join(renderLargeDump(w), failure) })
	if slots := len(q.held) + len(q.reading); !errors.Is(err, failure) || out.Body != nil || slots > 0 {
		t.Errorf("respond() = %T, %v with %d slots taken, want only the error", out.Body, err, slots)
	}
}

func TestOnlyAStalledClientLosesItsDump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newDumpQueue(spool.NewCodec(), 1)
		stalled := make(chan error, cap(q.held))
		for range cap(stalled) {
			sendLargeDump(t, q, stalled)
		}

		done := make(chan error, 1)
		slow := sendLargeDump(t, q, done)
		for {
			time.Sleep(dumpStallTimeout / 2)
			if _, err := io.CopyN(io.Discard, slow, 64<<10); err != nil {
				break
			}
		}

		if err := <-done; err != nil {
			t.Errorf("slow client: got %v, want its dump", err)
		}
		for range cap(stalled) {
			if err := <-stalled; !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("stalled client: got %v, want a timeout", err)
			}
		}
	})
}

func TestPartialDumpsHaveTheirOwnQueue(t *testing.T) {
	a := Register(&rest.Router{}, Options{})
	whole := a.dumpQueueOf(&rest.Call{WorkspaceName: "default"}, bulk.Selection{})

	for workspace, s := range map[string]bulk.Selection{"": {Tags: []string{"team"}}, "default": {SkipConsumers: true}, "tenant": {}} {
		if a.dumpQueueOf(&rest.Call{WorkspaceName: workspace}, s) == whole {
			t.Errorf("a dump of %+v in workspace %q waits behind whole dumps", s, workspace)
		}
	}
}
