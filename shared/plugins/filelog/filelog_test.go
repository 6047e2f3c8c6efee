package filelog_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/filelog"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, filelog.Plugin.Schema, filelog.Config{})
}

// sendRequests runs requests through the plugin on a new node. All log lines have been written when it
// returns.
func sendRequests(t *testing.T, config string, requests int) {
	t.Helper()
	t.Run("requests", func(t *testing.T) {
		p := pdktest.Build(t, pdktest.Options{Plugin: filelog.Plugin, Config: config})
		for range requests {
			p.Do(pdktest.Request{Path: "/a"})
		}
	})
}

func countLines(t *testing.T, path string) int {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for line := range bytes.Lines(b) {
		if !json.Valid(line) {
			t.Errorf("no JSON: %s", line)
		}
		n++
	}
	return n
}

func TestAppends(t *testing.T) {
	for _, reopen := range []string{"false", "true"} {
		path := filepath.Join(t.TempDir(), "log")
		config := `{"path":"` + path + `","reopen":` + reopen + `}`
		sendRequests(t, config, 300)
		sendRequests(t, config, 3)
		if n := countLines(t, path); n != 303 {
			t.Errorf("%d lines with reopen %s", n, reopen)
		}
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm()&^0o644 != 0 {
			t.Errorf("%v %v", info.Mode(), err)
		}
	}
}

// waitForLines waits until the file has n lines.
func waitForLines(t *testing.T, path string, n int) {
	t.Helper()
	testkit.WaitFor(t, "the log entries", func() bool {
		b, _ := os.ReadFile(path)
		return bytes.Count(b, []byte("\n")) >= n
	})
}

func TestRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	p := pdktest.Build(t, pdktest.Options{Plugin: filelog.Plugin, Config: `{"path":"` + path + `","reopen":true}`})
	p.Do(pdktest.Request{})
	waitForLines(t, path, 1)
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	p.Do(pdktest.Request{})
	waitForLines(t, path, 1)
	if countLines(t, path) != 1 || countLines(t, path+".1") != 1 {
		t.Error("lines are in the wrong file")
	}
}

// The file cannot be opened until its directory exists.
func TestMissingDirectory(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "later")
	path := filepath.Join(folder, "log")
	sendRequests(t, `{"path":"`+path+`"}`, 3)
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	sendRequests(t, `{"path":"`+path+`"}`, 3)
	if n := countLines(t, path); n != 3 {
		t.Errorf("%d lines", n)
	}
}

func TestRefusedPath(t *testing.T) {
	for _, path := range []string{"", "/tmp/*", "/tmp/a&b", "/tmp/`x`"} {
		_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: filelog.Plugin, Config: `{"path":"` + path + `"}`})
		if err == nil || !strings.Contains(err.Error(), "path") {
			t.Errorf("%s: %v", path, err)
		}
	}
}
