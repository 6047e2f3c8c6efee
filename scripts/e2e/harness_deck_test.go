package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/blang/semver/v4"
	"github.com/kong/go-database-reconciler/pkg/diff"
	"github.com/kong/go-database-reconciler/pkg/dump"
	"github.com/kong/go-database-reconciler/pkg/file"
	"github.com/kong/go-database-reconciler/pkg/state"
	"github.com/kong/go-kong/kong"
)

// deck runs decK's engine against a control plane's Admin API.
type deck struct {
	t      *testing.T
	client *kong.Client
	config dump.Config
}

func newDeck(t *testing.T, base string, tags ...string) *deck {
	t.Helper()
	client, err := kong.NewClient(&base, &http.Client{Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return &deck{t: t, client: client, config: dump.Config{SelectorTags: tags}}
}

// syncCounts holds the number of entities that a decK sync created, updated and deleted.
type syncCounts struct{ Created, Updated, Deleted int32 }

func (d *deck) context() context.Context { return d.t.Context() }

// current returns the control plane's current state.
func (d *deck) current() *state.KongState {
	d.t.Helper()
	raw, err := dump.Get(d.context(), d.client, d.config)
	if err != nil {
		d.t.Fatalf("dump: %v", err)
	}
	s, err := state.Get(raw)
	if err != nil {
		d.t.Fatalf("build the current state: %v", err)
	}
	return s
}

// target returns the state that a file declares.
func (d *deck) target(content string, current *state.KongState) *state.KongState {
	d.t.Helper()
	path := filepath.Join(d.t.TempDir(), "kong.yaml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		d.t.Fatal(err)
	}
	declared, err := file.GetContentFromFiles([]string{path}, false)
	if err != nil {
		d.t.Fatalf("read the file: %v", err)
	}
	raw, err := file.Get(d.context(), declared, file.RenderConfig{CurrentState: current, KongVersion: semver.MustParse("3.9.3")}, d.config, d.client)
	if err != nil {
		d.t.Fatalf("render the file: %v", err)
	}
	s, err := state.Get(raw)
	if err != nil {
		d.t.Fatalf("build the target state: %v", err)
	}
	return s
}

// sync applies a declarative file to the control plane.
func (d *deck) sync(content string) syncCounts {
	d.t.Helper()
	current := d.current()
	syncer, err := diff.NewSyncer(diff.SyncerOpts{
		CurrentState: current, TargetState: d.target(content, current), KongClient: d.client, SilenceWarnings: true,
		CreatePrintln: d.t.Log, UpdatePrintln: d.t.Log, DeletePrintln: d.t.Log,
	})
	if err != nil {
		d.t.Fatal(err)
	}
	stats, errs, _ := syncer.Solve(d.context(), 10, false, false)
	for _, err := range errs {
		d.t.Errorf("sync: %v", err)
	}
	return syncCounts{stats.CreateOps.Count(), stats.UpdateOps.Count(), stats.DeleteOps.Count()}
}

// dump exports the control plane's state as a declarative file.
func (d *deck) dump() string {
	d.t.Helper()
	path := filepath.Join(d.t.TempDir(), "dump.yaml")
	if err := file.KongStateToFile(d.current(), file.WriteConfig{
		Filename: path, FileFormat: file.YAML, KongVersion: "3.9.3", SelectTags: d.config.SelectorTags,
		IncludePluginDefinitions: d.config.IncludePluginDefinitions,
	}); err != nil {
		d.t.Fatalf("write the dump: %v", err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		d.t.Fatal(err)
	}
	return string(b)
}
