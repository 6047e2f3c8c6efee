package admin_test

import (
	"context"
	"encoding/csv"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// withUsage gives the API a ledger in which each of the consumers has one request today.
func withUsage(t *testing.T, consumers ...uuid.UUID) func(*admin.Options) {
	ledger := bolt.NewLedger(filepath.Join(t.TempDir(), "usage.db"))
	t.Cleanup(func() { _ = ledger.Close() })
	batch := usage.Batch{Source: "node", Sequence: 1}
	for _, id := range consumers {
		batch.Counts = append(batch.Counts, usage.Count{Consumer: id, LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}})
	}
	if err := ledger.Add(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
	return func(o *admin.Options) {
		o.Usage.Ledger = ledger
		o.Usage.Retention = usage.Retention{Days: usage.MaxDays, Months: usage.MaxMonths}
		o.Usage.Store = o.Batches
		o.Usage.Fleet = &fakeFleet{}
		o.Usage.Logger = hclog.NewNullLogger()
	}
}

// failingStore fails once it has served a number of views.
type failingStore struct {
	store.Store
	views *atomic.Int64
}

func (s failingStore) View(ctx context.Context, fn func(store.Tx) error) error {
	if s.views.Add(-1) < 0 {
		return store.ErrUnavailable
	}
	return s.Store.View(ctx, fn)
}

func TestUsageExportIsWholeOrFails(t *testing.T) {
	consumers := make([]uuid.UUID, 2500)
	for i := range consumers {
		consumers[i] = uuid.UUID{byte(i), byte(i >> 8), 1}
	}

	var views atomic.Int64
	g := newTenants(t, func(o *admin.Options) {
		withUsage(t, consumers...)(o)
		o.Usage.Store = failingStore{o.Usage.Store, &views}
	})
	server := httptest.NewServer(g.api)
	defer server.Close()

	export := func(query, encoding string) (records [][]string, transferErr, formatErr error) {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", server.URL+"/usage"+query, nil)
		r.Header.Set("Kong-Admin-Token", g.root)
		r.Header.Set("Accept", "text/csv")
		if encoding != "" {
			r.Header.Set("Accept-Encoding", encoding)
		}

		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, transferErr := io.ReadAll(response.Body)
		records, formatErr = csv.NewReader(strings.NewReader(string(body))).ReadAll()
		return records, errors.Join(transferErr, response.Body.Close()), formatErr
	}

	views.Store(1000)
	for query, want := range map[string]int{"": 2500, "?month=" + time.Now().UTC().Format("2006-01"): 2500, "?offset=2400": 100, "?size=7": 7} {
		if records, transferErr, formatErr := export(query, ""); len(records) != want+1 || transferErr != nil || formatErr != nil {
			t.Errorf("%q: got %d lines, %v, %v, want a header and %d", query, len(records), transferErr, formatErr, want)
		}
	}

	for range 3 { // more than may run at once
		views.Store(1)
		if _, transferErr, formatErr := export("", "identity"); transferErr == nil || formatErr == nil {
			t.Errorf("a failed export gave the errors %v and %v, want an aborted transfer and invalid CSV", transferErr, formatErr)
		}

		views.Store(1)
		if _, transferErr, _ := export("", ""); transferErr == nil {
			t.Error("a failed export with gzip ended without an error")
		}
	}
}

func TestDeletedConsumersKeepTheirNames(t *testing.T) {
	for name, deletion := range map[string]string{
		"by itself":     "DELETE /consumers/private-name",
		"by a document": `POST /config {"_format_version":"3.0"}`,
		"by a rollback": `POST /history/0/restore {"include_consumers":true}`,
	} {
		t.Run(name, func(t *testing.T) {
			id := uuid.New()
			g := newTenants(t, withUsage(t, id))
			g.wantStatus(201, g.root, `POST /consumers {"id":"`+id.String()+`","username":"private-name","custom_id":"private-id"}`)
			method, rest, _ := strings.Cut(deletion, " ")
			path, body, _ := strings.Cut(rest, " ")
			g.send(method, path, g.root, body)
			g.wantStatus(404, g.root, "GET /consumers/"+id.String())
			// Another workspace takes the ID, and deletes it too.
			g.wantStatus(201, g.root, `POST /team/consumers {"id":"`+id.String()+`","username":"other"}`)
			g.wantStatus(200, g.root, "GET /usage").wantBody("private-name").wantBody("private-id")
			g.wantStatus(204, g.root, "DELETE /team/consumers/other")
			g.wantStatus(200, g.root, "GET /usage").wantBody("private-name")

			deny := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read","negative":true` }
			for user, rule := range map[string]string{"list": deny("/consumers"), "one": deny("/consumers/private-name")} {
				g.wantStatus(200, g.createUser(user, allowAllRule, rule), "GET /usage").wantBody(id.String()).wantAbsent("private-")
			}
			namesake := g.createUser("namesake", `"endpoint":"/usage","actions":"read"`, `"endpoint":"/consumers/private-name/usage","actions":"read"`)
			g.wantStatus(200, namesake, "GET /usage").wantAbsent(id.String())
		})
	}
}
