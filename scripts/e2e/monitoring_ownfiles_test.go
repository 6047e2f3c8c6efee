package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// A file that the gateway adds to its prefix fails this test until settings.Settings.OwnFile knows it.
func TestFileLogCannotWriteTheGatewaysFiles(t *testing.T) {
	t.Parallel()
	g := newGateway(t, "KONG_CLUSTER_LISTEN="+process.FreeAddress(), "KONG_PROXY_ACCESS_LOG=logs/access.log").startAndWait()
	useSecrets(t, g.admin, g.proxy)
	g.expect("reload", 0)
	g.stop()
	g.startAndWait()
	node := newGateway(t, "KONG_ROLE=data_plane", "SLUICE_JOIN="+filepath.Join(g.prefix, "join.token")).startAndWait()
	logTo := func(path string, status int) {
		t.Helper()
		plugin := object{"name": "file-log", "config": object{"path": path, "reopen": true}}
		g.admin.must("PUT", "/plugins/00000000-0000-4000-8000-000000000001", plugin, status, waitForAll)
	}

	logTo(filepath.Join(g.prefix, "admin.token"), 400)
	for _, prefix := range []string{g.prefix, node.prefix} {
		err := filepath.WalkDir(prefix, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() && !strings.HasPrefix(path, prefix+"/logs/") {
				logTo(path, 400)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	logTo("/dev/stdout", 200)
	g.proxy.try("GET", "/to-stdout", nil)
	g.awaitOutput(`"uri":"/to-stdout"`)

	log := filepath.Join(g.prefix, "logs", "requests.log")
	logTo(log, 200)
	g.proxy.try("GET", "/to-logs", nil)
	awaitEqual(t, "the entry's presence", true, func() any {
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "/to-logs")
	})

	// The node checks the path again whenever it opens it.
	if err := os.Remove(log); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../admin.token", log); err != nil {
		t.Fatal(err)
	}
	g.proxy.try("GET", "/through-the-link", nil)
	g.awaitOutput("one of the gateway's own files")
	if _, err := os.Stat(log); err == nil {
		t.Error("file-log has created admin.token")
	}
}
