package e2e

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

// releaseBinaries returns the folder of the last release, or skips the test.
func releaseBinaries(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("UPGRADE_FROM")
	if dir == "" {
		t.Skip("run make upgrade-test")
	}
	return dir
}

// rollback describes a plugin's field that the last release cannot store.
type rollback struct {
	dir                 string
	plugin, field, term string
	required            object
	// value uses the feature. harmless is its default, or another value if it has none.
	value, harmless any
	// removed is the value with which a PATCH ends the use.
	removed any
}

// newerFeature is empty until this version stores something that the last release lacks.
var newerFeature = rollback{
	plugin:   "forward-proxy",
	field:    "allow_response_buffering",
	term:     "plugins:forward-proxy.config.allow_response_buffering",
	required: object{"http_proxy_host": "127.0.0.1", "http_proxy_port": 1},
	value:    true,
	harmless: false,
}

const newerPath = "/plugins/5f0d1c1e-7a0b-4c57-9d53-0c6f3c2b8a11"

// newerPlugin returns the plugin at newerPath, with a value for the field that the release lacks.
func (r rollback) newerPlugin(value any) object {
	config := maps.Clone(r.required)
	config[r.field] = value
	return object{"id": filepath.Base(newerPath), "name": r.plugin, "enabled": false, "config": config}
}

// rollbackRelease returns newerFeature with the last release's folder, or skips the test.
func rollbackRelease(t *testing.T) rollback {
	t.Helper()
	r := newerFeature
	r.dir = releaseBinaries(t)
	if r.term == "" {
		t.Skip("needs a stored feature that the last release lacks")
	}
	return r
}

// readReleased returns the content of a compressed file in testdata/released.
func readReleased(t *testing.T, name string) []byte {
	t.Helper()
	packed, err := os.ReadFile(filepath.Join("testdata", "released", name))
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// loadReleasedDatabase starts PostgreSQL with a dump from testdata/released.
func loadReleasedDatabase(t *testing.T, name string) *postgrestest.Server {
	t.Helper()
	db := postgrestest.New(t)
	db.Load(t, string(readReleased(t, name)))
	return db
}

// releasedData is an unpacked archive from testdata/released, which holds data written by an earlier
// release.
type releasedData struct {
	dir, key  string
	Token     string
	Position  map[string]any
	Responses map[string]any
}

func unpackReleased(t *testing.T, name, key string) *releasedData {
	t.Helper()
	d := &releasedData{dir: t.TempDir(), key: key}
	archive, err := zip.OpenReader(filepath.Join("testdata", "released", name+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.CopyFS(d.dir, archive), archive.Close()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(d.dir, "expected.json"))
	if err := errors.Join(err, json.Unmarshal(text, d)); err != nil || len(d.Responses) == 0 {
		t.Fatalf("expected.json: %v", err)
	}

	// That release showed no workspace for most changes in the default one.
	routeChanges, _ := d.Responses["/audit/objects?dao_name=routes"].(map[string]any)
	for _, entry := range routeChanges["data"].([]any) {
		if entry := entry.(map[string]any); entry["workspace"] == nil {
			entry["workspace"] = "default"
		}
	}
	return d
}

func (d *releasedData) settings() []string {
	return []string{"--store_encryption_key=" + d.key, "--audit_log_record_ttl=1000000000"}
}

func (d *releasedData) restore(t *testing.T, url string) {
	prefix := t.TempDir()
	settings := append(d.settings(), "--prefix", prefix, "--store_url="+url)
	newCLI(t, settings...).must("restore", filepath.Join(d.dir, "backup.db"))
	d.checkAndStop(t, newClusterWithPrefix(t, prefix, settings...))
}

func (d *releasedData) checkAndStop(t *testing.T, c *cluster) {
	wantSubset(t, "position", c.get("/status").field("sluice"), d.Position)
	for path, want := range d.Responses {
		wantSubset(t, path, c.get(path).json(), want)
	}
	c.cli().must("verify")
	c.control.stop()

	// An admin token created by the earlier release can roll back that release's last revision.
	c.control.args = append(c.control.args, "--enforce_rbac=on")
	c.control.start()
	eventually(t, waitTimeout, func() error { return c.try("GET", "/", nil).checkStatus(401) }, c.control)
	token := headers{"Kong-Admin-Token", d.Token}
	revision, _ := d.Position["revision"].(float64)
	c.must("POST", fmt.Sprintf("/history/%.0f/restore", revision-1), nil, 200, token)
	c.get("/routes/deleted", token)
	c.control.stop()
}
