package intake_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lease"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// notesPlugin returns a plugin with a background job and its own entity kind.
func notesPlugin(work func(ctx context.Context, fleet pdk.Fleet, written <-chan pdk.EntityWrite)) *pdk.Plugin {
	return &pdk.Plugin{
		Name:   "notes",
		Schema: &schema.Schema{Name: "notes", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build:  func(pdk.Env, json.RawMessage) (pdk.Phases, error) { return pdk.Phases{}, nil },
		Entities: []*entity.Def{{New: func() any { return new(struct{ ID string }) }, Schema: &schema.Schema{
			Name: "notes", PrimaryKey: []string{"id"}, Runtime: true,
			Fields: []schema.Field{schema.ID(), {Name: "text", Type: schema.String, Unique: true}},
		}}},
		Background: work,
	}
}

// A plugin's background job receives the writes made by nodes and by its Admin API endpoints. Unlike
// nodes, it can access entity kinds that are not the plugin's own.
func TestBackgroundJob(t *testing.T) {
	received := make(chan string, 8)
	p := notesPlugin(func(ctx context.Context, fleet pdk.Fleet, written <-chan pdk.EntityWrite) {
		for {
			select {
			case <-ctx.Done():
				return
			case w := <-written:
				if string(w.Body) == `{"text":"panic"}` {
					panic("as told")
				}
				if err := fleet.Write(ctx, 0, pdk.EntityWrite{Op: pdk.WriteInsert, Kind: "notes", Body: []byte(`{"text":"not heard"}`)}); err != nil &&
					!errors.Is(err, pdk.ErrWriteConflict) {
					t.Error(err)
				}
				received <- string(w.Body)
			}
		}
	})

	d, _, _, _ := newHandlerWith(t, plugins.NewRegistry([]*pdk.Plugin{p}), lease.New(lease.Options{}))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()

	insert := func(text string) pdk.EntityWrite {
		return pdk.EntityWrite{Op: pdk.WriteInsert, Kind: "notes", Body: []byte(`{"text":"` + text + `"}`)}
	}
	if _, err := d.Write(t.Context(), "notes", []pdk.EntityWrite{insert("node")}, 0); err != nil {
		t.Fatal(err)
	}
	fleet := d.Fleet(p)
	if err := fleet.Write(t.Context(), time.Second, insert("endpoint"),
		pdk.EntityWrite{Op: pdk.WriteInsert, Kind: "consumers", Body: []byte(`{"username":"bob"}`)}); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{`{"text":"node"}`, `{"text":"endpoint"}`} {
		if got := <-received; got != want {
			t.Errorf("heard %s, want %s", got, want)
		}
	}
	if got := <-received; got != `{"username":"bob"}` {
		t.Errorf("heard %s", got)
	}

	for _, test := range []struct {
		write pdk.EntityWrite
		want  error
	}{
		{insert("node"), pdk.ErrWriteConflict},
		{pdk.EntityWrite{Op: pdk.WriteDelete, Kind: "notes", ID: keyID}, pdk.ErrWriteNotFound},
		{pdk.EntityWrite{Op: pdk.WriteInsert, Kind: "nope"}, pdk.ErrWriteRefused},
		{pdk.EntityWrite{Op: pdk.WriteInsert, Kind: "notes", Body: []byte(`{"text":7}`)}, pdk.ErrWriteRefused},
	} {
		if err := fleet.Write(t.Context(), 0, test.write); !errors.Is(err, test.want) {
			t.Errorf("%s %s: %v, want %v", test.write.Kind, test.write.Body, err, test.want)
		}
	}

	if found, err := fleet.Find(t.Context(), "consumers", "username", "bob"); err != nil || found == nil {
		t.Errorf("bob: %s, %v", found, err)
	}
	if found, err := fleet.Find(t.Context(), "consumers", "username", "eve"); err != nil || found != nil {
		t.Errorf("eve: %s, %v", found, err)
	}
	if list, err := fleet.List(t.Context(), "notes"); err != nil || len(list) != 3 {
		t.Errorf("got %s, %v", list, err)
	}
	if _, ok := fleet.Plugin(keyID, "notes"); ok {
		t.Error("there is a plugin")
	}

	if err := fleet.Write(t.Context(), 0, insert("panic")); err != nil {
		t.Error(err)
	}

	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
