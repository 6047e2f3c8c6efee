package admin_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const smallDocument = `{"_format_version":"3.0","consumers":[{"username":"new"}]}`

func largeDocument() string { return smallDocument + strings.Repeat(" ", 300<<10) }

type duringKey struct{}

// interruptedStore calls the function in a context inside its transactions.
type interruptedStore struct{ store.Store }

func interrupt[Tx any](ctx context.Context, fn func(Tx) error) func(Tx) error {
	return func(tx Tx) error {
		if during, ok := ctx.Value(duringKey{}).(func()); ok {
			during()
		}
		return fn(tx)
	}
}

func (s interruptedStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return s.Store.Update(ctx, info, interrupt(ctx, fn))
}

func (s interruptedStore) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return s.Store.Load(ctx, info, interrupt(ctx, fn))
}

func newInterruptible(t *testing.T) *tenants {
	return newTenants(t, func(o *admin.Options) { o.Batches.Store = interruptedStore{o.Batches.Store} })
}

// previewWith sends a request that must succeed, and calls during inside its first transaction.
func (g *tenants) previewWith(request string, during func()) {
	g.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	called := false
	ctx := context.WithValue(g.Context(), duringKey{}, sync.OnceFunc(func() {
		called = true
		during()
	}))
	r := httptest.NewRequestWithContext(ctx, parts[0], parts[1], strings.NewReader(parts[2]))
	r.Header = http.Header{"Content-Type": {"application/json"}, "Kong-Admin-Token": {g.root}}

	w := httptest.NewRecorder()
	g.api.ServeHTTP(w, r)
	if w.Code >= 300 || !called {
		g.Errorf("%s: got %d %s, with a transaction: %t; want a success with one", parts[1], w.Code, w.Body, called)
	}
}

func TestPreviewsBlockNoWrite(t *testing.T) {
	g := newInterruptible(t)
	g.wantStatus(200, g.root, "PUT /consumers/c")
	rollout := `{"stages":[{"percent":50}],"config":` + smallDocument + "}"

	for _, request := range []string{
		"DELETE /consumers/c?dry_run=1",
		"DELETE /workspaces/pay?dry_run=1&cascade=true",
		"POST /batch?dry_run=1 " + batchBody("DELETE /consumers/c"),
		"POST /config?dry_run=1 " + smallDocument,
		"POST /config?dry_run=1&merge=1 " + smallDocument,
		"POST /config/sync?dry_run=1 " + largeDocument(),
		"GET /history/2/preview?include_consumers=true",
		"POST /rollouts?dry_run=1 " + rollout,
		"POST /rollouts " + rollout,
	} {
		g.previewWith(request, func() {
			g.wantStatus(200, g.root, "POST /team/config/sync "+smallDocument, "DELETE /team/consumers/new?dry_run=1")
			g.wantStatus(204, g.root, "DELETE /team/consumers/new")
		})
	}
	g.wantStatus(200, g.root, "GET /consumers/c", "GET /workspaces/pay")
}

func TestSmallFileThatIsALargeJobWaitsItsTurn(t *testing.T) {
	testkit.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		g := newInterruptible(t)
		var consumers []string
		for i := range 5001 {
			consumers = append(consumers, fmt.Sprintf(`{"username":"u%d"}`, i))
		}
		g.wantStatus(200, g.root, `POST /team/config/sync {"_format_version":"3.0","consumers":[`+strings.Join(consumers, ",")+"]}")

		for _, request := range []string{
			"POST /team/config/sync?dry_run=1 " + smallDocument,
			"DELETE /workspaces/team?dry_run=1&cascade=true",
		} {
			want := g.wantStatus(200, g.root, request)
			queued := make(chan *response, 1)
			g.previewWith("POST /config?dry_run=1 "+largeDocument(), func() {
				go func() { queued <- g.wantStatus(200, g.root, request) }()
				synctest.Wait()
				if len(queued) > 0 {
					t.Errorf("%s ran beside a large preview", request)
				}
			})

			got := <-queued
			diff := cmp.Diff(want.body, got.body) + cmp.Diff(want.header["X-Sluice-Warning"], got.header["X-Sluice-Warning"])
			if diff != "" {
				t.Errorf("%s (-alone +queued):\n%s", request, diff)
			}
		}
	})
}

// oneCoreStore makes each write of an entity take the only core for half a second, as hashing a password would.
type oneCoreStore struct {
	store.Store
	core chan struct{}
}

type oneCoreTx struct {
	store.WriteTx
	core chan struct{}
}

func (s oneCoreStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return s.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(oneCoreTx{tx, s.core}) })
}

func (tx oneCoreTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	if kind == "consumers" {
		tx.core <- struct{}{}
		time.Sleep(time.Second / 2)
		<-tx.core
	}
	return tx.WriteTx.Put(kind, id, body, indexes)
}

func TestConcurrentDryRunsOfASlowBatchKeepItsTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTenants(t, func(o *admin.Options) { o.Batches.Store = oneCoreStore{o.Batches.Store, make(chan struct{}, 1)} })
		var operations []string
		for i := range 40 {
			operations = append(operations, fmt.Sprintf("PUT /consumers/u%d", i))
		}

		var requests sync.WaitGroup
		for range 4 {
			requests.Go(func() { g.wantStatus(200, g.root, "POST /batch?dry_run=1 "+batchBody(operations...)) })
		}
		requests.Wait()
	})
}

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// serveHTTP2 returns a function that posts on one HTTP/2 connection, and checks the status.
func (g *tenants) serveHTTP2() func(status int, path string, body io.Reader) {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	listener := make(pipeListener, 1)
	near, far := net.Pipe()
	listener <- far
	server := &http.Server{Handler: g.api, Protocols: protocols}
	go func() { _ = server.Serve(listener) }()
	g.Cleanup(func() { _ = server.Close() })

	client := &http.Transport{
		Protocols:   protocols,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return near, nil },
	}
	return func(status int, path string, body io.Reader) {
		r, _ := http.NewRequestWithContext(g.Context(), "POST", "http://localhost"+path, body)
		r.Header = http.Header{"Content-Type": {"application/json"}, "Kong-Admin-Token": {g.root}}
		response, err := client.RoundTrip(r)
		if err != nil {
			g.Errorf("POST %s: %v", path, err)
			return
		}
		defer func() { _ = response.Body.Close() }()

		text, _ := io.ReadAll(response.Body)
		if response.StatusCode != status {
			g.Errorf("POST %s: got %d %s, want %d", path, response.StatusCode, text, status)
		}
	}
}

func TestStalledUploadDelaysNoPreviewAndEndsAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTenants(t, nil)
		post := g.serveHTTP2()
		document := largeDocument()

		var requests sync.WaitGroup
		stalled, upload := io.Pipe()
		requests.Go(func() { post(503, "/config?dry_run=1", stalled) })
		_, _ = io.WriteString(upload, document)

		post(200, "/config/sync?dry_run=1", strings.NewReader(document))

		g.api.StopLoads()
		requests.Wait()
		g.wantStatus(200, g.root, "PUT /consumers/c?dry_run=1")
	})
}

func TestPreviewQueueIsBoundedAndStallsNoUpload(t *testing.T) {
	testkit.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		g := newInterruptible(t)
		post := g.serveHTTP2()
		document := largeDocument()
		request := "POST /config?dry_run=1 " + document

		var requests sync.WaitGroup
		g.previewWith(request, func() {
			const onOneConnection = 64
			for range onOneConnection {
				requests.Go(func() { post(200, "/config?dry_run=1", strings.NewReader(document)) })
				synctest.Wait()
			}
			for range batch.MaxWaiting - onOneConnection {
				requests.Go(func() { g.wantStatus(200, g.root, request) })
				synctest.Wait()
			}

			g.wantStatus(429, g.root, request).wantBody("too many previews")
			post(200, "/config/sync?dry_run=1", strings.NewReader(smallDocument))
			post(200, "/config/sync", strings.NewReader(document))
		})
		requests.Wait()
	})
}
