package e2e

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// redirectToFIFO makes a program write stdout and stderr to a named pipe. It returns the read end,
// which nothing reads yet.
func redirectToFIFO(t *testing.T, p *program) *os.File {
	t.Helper()
	path := newFIFO(t)
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := io.ReadAll(io.LimitReader(reader, 4096))
			t.Logf("the output of %s begins:\n%s", p.name, text)
		}
		_ = reader.Close()
	})
	p.wrap = []string{"sh", "-c", `exec "$@" >"$0" 2>&1`, path}
	return reader
}

func newFIFO(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// getSequentially sends count GET requests in sequence on one connection, with the given major HTTP
// version. Each response must have the given status.
func getSequentially(t *testing.T, major, count, status int, url func(i int) string) {
	t.Helper()
	pool := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer pool.CloseIdleConnections()
	c := &http.Client{Transport: pool, Timeout: waitTimeout}
	for i := range count {
		r, err := c.Get(url(i))
		if err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_ = r.Body.Close()
		if r.StatusCode != status || r.ProtoMajor != major {
			t.Fatalf("request %d: %s %s", i, r.Proto, r.Status)
		}
	}
}

// A blocked log output must not stall the node. The error log, the access log and a file-log plugin
// share a pipe whose reader is stuck, closed or late. Another file-log plugin writes to a FIFO without
// a reader.
func TestBlockedLogOutput(t *testing.T) {
	t.Parallel()
	const requests = 2860
	for _, reader := range []string{"stuck", "closed", "late"} {
		t.Run(reader, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 0)
			n := c.newNode("--proxy_access_log", "/dev/stdout")
			pipe := redirectToFIFO(t, n.program)
			n.start()
			n.awaitReady()

			c.addService("dead", "http://"+deadAddress(), "/dead")
			c.must("PATCH", "/services/dead", form("retries", "0"), 200)
			c.must("POST", "/routes/dead/plugins", form("name", "pre-function", "config.access[]", `print(string.rep("x", 2000))`), 201)
			c.must("POST", "/routes/dead/plugins", form("name", "file-log", "config.path", "/dev/stdout"), 201)
			c.addService("up", newEcho(t, "up").URL, "/up")
			c.must("POST", "/routes/up/plugins", form("name", "file-log", "config.path", newFIFO(t)), 201)
			c.must("POST", "/consumers", form("username", "alice"), 201)
			c.must("POST", "/consumers/alice/key-auth", form("key", "k"), 201)
			c.must("POST", "/routes/up/plugins", form("name", "key-auth"), 201)
			eventually(t, waitTimeout, func() error { return n.try("GET", "/up", nil).checkStatus(401) }, n.program)
			if reader == "closed" {
				_ = pipe.Close()
			}

			getSequentially(t, 1, requests, 502, func(int) string { return n.base + "/dead" })
			getSequentially(t, 2, requests, 502, func(int) string { return "https://" + n.tls + "/dead" })
			n.status.get("/status/ready")
			n.get("/up?apikey=k")
			c.must("DELETE", "/consumers/alice/key-auth/k", nil, 204)
			eventually(t, waitTimeout, func() error { return n.try("GET", "/up?apikey=k", nil).checkStatus(401) }, n.program)

			dropped := metricValue(t, n, "sluice_log_lines_dropped_total", "log", "error")
			if dropped == 0 {
				t.Error("no dropped lines were counted")
			}
			if reader != "late" {
				if err := n.proc.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				if err := n.proc.Stop(30 * time.Second); err != nil {
					t.Error(err)
				}
				return
			}

			// Once the pipe is read, the log must contain the counts of dropped and suppressed lines,
			// and the last lines written.
			output := make(chan string, 1)
			reported := make(chan error, 1)
			go func() {
				var text strings.Builder
				lines := bufio.NewScanner(pipe)
				for lines.Scan() {
					if text.WriteString(lines.Text() + "\n"); strings.Contains(lines.Text(), "error log entries were dropped") && len(reported) == 0 {
						reported <- nil
					}
				}
				output <- text.String()
			}()

			eventually(t, waitTimeout, func() error {
				if len(reported) == 0 {
					return fmt.Errorf("%v dropped lines were not reported", dropped)
				}
				return nil
			}, n.program)

			getSequentially(t, 1, 100, 502, func(int) string { return n.base + "/dead" })
			n.stop()
			text := <-output
			for _, want := range []string{"data plane started", `suppressed similar messages: message="upstream failed"`} {
				if !strings.Contains(text, want) {
					t.Errorf("the log lacks %q", want)
				}
			}
			if logged := strings.Count(text, "upstream failed: "); logged == 0 || logged > requests/10 {
				t.Errorf("%d upstream errors were logged", logged)
			}
		})
	}
}

func TestBlockedControlPlaneLogOutput(t *testing.T) {
	t.Parallel()
	const handshakes = 1200
	admin := deadAddress()
	c := newCluster(t, 1)
	c.control.stop()
	c.control.args = append(c.control.args, "--admin_listen", strings.TrimPrefix(c.base, "http://")+", "+admin+" ssl", "--admin_access_log", newFIFO(t))
	pipe := redirectToFIFO(t, c.control)
	c.control.start()
	c.awaitAdminAPI()
	// net/http logs each of these failed TLS handshakes. The total is twice the pipe's capacity.
	for range handshakes {
		(&client{t: t, base: "http://" + admin}).try("GET", "/", nil)
	}
	c.addService("up", newEcho(t, "up").URL, "/up")
	c.control.stop()
	text, err := io.ReadAll(pipe)
	if logged := strings.Count(string(text), "cp: http: TLS handshake error"); logged == 0 || logged == handshakes {
		t.Errorf("the pipe took %d of %d messages: %v", logged, handshakes, err)
	}
}
