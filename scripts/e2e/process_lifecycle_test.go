package e2e

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// Both planes exit with code 0 after SIGTERM or SIGINT, while one client has an idle
// connection and another has a request in flight.
func TestGracefulStop(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addNode(shutdownTimeout, "1h") // a node that waited for the idle connection would hang

	release := make(chan struct{}, 1)
	arrived := make(chan struct{}, 2)
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			arrived <- struct{}{}
			<-release
		}
	}))
	defer slow.Close()
	defer close(release)
	c.addService("bin", slow.URL, "/bin")

	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		idle, err := net.Dial("tcp", strings.TrimPrefix(n.base, "http://"))
		if err != nil {
			t.Fatal(err)
		}

		reply := make(chan *response, 1)
		go func() { reply <- n.try("GET", "/bin/slow", nil) }()
		select {
		case <-arrived:
		case r := <-reply:
			t.Fatalf("the request ended before the signal: %d, %v", r.status, r.err)
		}
		n.get("/bin/get") // leaves a keep-alive connection

		n.signal(s)
		awaitConnectionRefused(t, n.base)
		release <- struct{}{}
		n.awaitExit(waitTimeout)
		c.control.signal(s)
		c.control.awaitExit(waitTimeout)
		if err := (<-reply).checkStatus(200); err != nil {
			t.Errorf("the request in flight: %v", err)
		}
		_ = idle.Close()

		c.control.start()
		c.awaitAdminAPI()
		n.start()
		n.awaitReady()
	}
}

// A second control plane cannot open a store that is in use.
func TestOneControlPlanePerStore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	second := &program{t: t, name: "sluice-controlplane", args: []string{
		"--prefix", c.prefix, "--admin_listen", "127.0.0.1:0", "--cluster_listen", "127.0.0.1:0", "--status_listen", "off",
	}}
	if out := second.expectFailure(); !strings.Contains(out, c.prefix) {
		t.Errorf("the error does not name the store in %s:\n%s", c.prefix, out)
	}
	c.get("/services")
}

// A port that is in use fails startup, and the error names it.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	taken := strings.TrimPrefix(c.nodes[0].base, "http://")
	p := &program{t: t, name: "sluice-dataplane", args: append([]string{
		"--prefix", t.TempDir(), "--proxy_listen", taken, "--status_listen", "off", "--cluster_control_plane", c.clusterAddress,
	}, c.certificateFlags()...)}
	if out := p.expectFailure(); !strings.Contains(out, taken) {
		t.Errorf("the error does not name %s:\n%s", taken, out)
	}
}

// A second process of the same plane on one prefix exits before it writes anything. A killed process
// leaves no stale lock.
func TestOneProcessPerPrefix(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	n := c.nodes[0]

	for _, test := range []struct {
		first  *program
		prefix string
		args   []string
	}{
		{c.control, c.prefix, []string{
			"--admin_listen", "127.0.0.1:0", "--admin_gui_listen", "off", "--cluster_listen", "127.0.0.1:0", "--status_listen", "off",
		}},
		{n.program, n.prefix, append([]string{
			"--proxy_listen", "127.0.0.1:0", "--status_listen", "off", "--cluster_control_plane", c.clusterAddress,
		}, c.certificateFlags()...)},
	} {
		second := &program{t: t, name: test.first.name, args: append([]string{"--prefix", test.prefix}, test.args...)}
		out := second.expectFailure()
		for _, want := range []string{"prefix", test.prefix + " is in use", "pid " + strconv.Itoa(test.first.proc.PID()), "stop it"} {
			if !strings.Contains(out, want) {
				t.Errorf("the error of %s does not say %q:\n%s", second.name, want, out)
			}
		}
	}

	n.get("/one")
	n.kill()
	n.start()
	n.awaitReady()
	n.get("/one")
}

// If only one of the shared certificate and its key exists, the pair is not regenerated, which would
// lock out all data planes. The error explains how to recover.
func TestIncompleteCertificatePair(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.control.stop()
	lost := filepath.Join(c.prefix, process.ClusterCert)
	if err := os.Remove(lost); err != nil {
		t.Fatal(err)
	}
	c.startUntilReady() // the store has a copy
	c.control.stop()

	c.removeFromPrefix(process.ClusterCert)
	c.removeFromPrefix(filepath.Base(c.storeFile()))
	out := c.control.expectFailure()
	for _, want := range []string{"cluster_cert", lost, "copy the file", "remove the other file"} {
		if !strings.Contains(out, want) {
			t.Errorf("the error does not say %q:\n%s", want, out)
		}
	}
}
