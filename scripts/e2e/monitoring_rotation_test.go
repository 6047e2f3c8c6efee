package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestSignalsReopenLogs(t *testing.T) {
	t.Parallel()
	logs, pluginLog := filepath.Join(t.TempDir(), "logs"), filepath.Join(t.TempDir(), "requests.log")
	accessLog, errorLog := filepath.Join(logs, "access.log"), filepath.Join(logs, "error.log")
	c := newCluster(t, 0)
	n := c.newNode("--proxy_access_log", accessLog, "--proxy_error_log", errorLog)
	n.start()
	n.awaitReady()

	c.addService("up", newEcho(t, "up").URL, "/up")
	c.must("POST", "/routes/up/plugins", form("name", "file-log", "config.path", pluginLog), 201)

	written := func() error {
		if err := n.try("GET", "/up", nil).checkStatus(200); err != nil {
			return err
		}
		for _, path := range []string{accessLog, pluginLog} {
			if text, err := os.ReadFile(path); len(text) == 0 {
				return errors.Join(fmt.Errorf("%s has no entries", path), err)
			}
		}
		_, err := os.Stat(errorLog)
		return err
	}
	eventually(t, waitTimeout, written, n.program)

	for i, signal := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGHUP} {
		for _, path := range []string{logs, pluginLog} {
			if err := os.Rename(path, fmt.Sprint(path, ".", i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := n.proc.Signal(signal); err != nil {
			t.Fatal(err)
		}
		eventually(t, waitTimeout, written, n.program)
	}
}
