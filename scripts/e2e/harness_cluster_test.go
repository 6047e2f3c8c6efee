package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// cluster is a control plane and its data planes. All keep their ports across restarts.
type cluster struct {
	*client        // Admin API client
	t              testing.TB
	dir            string // directory of the binaries; "" means the default build
	control        *program
	prefix         string // the control plane's prefix directory
	clusterAddress string // cluster listener address
	status         string // base URL of the control plane's status listener
	nodes          []*node
}

// expiringWait is the X-Sluice-Wait-Timeout, in seconds, of a write that one node never applies. The other
// nodes, which need milliseconds, must apply it in that time.
const expiringWait = "2.5"

// newCluster starts a control plane and n data planes, and waits until they are ready.
func newCluster(t testing.TB, n int, settings ...string) *cluster {
	t.Helper()
	return newClusterWithBinaries(t, "", n, settings...)
}

// newClusterWithBinaries is like newCluster but runs the binaries in dir.
func newClusterWithBinaries(t testing.TB, dir string, n int, settings ...string) *cluster {
	t.Helper()
	return startCluster(t, dir, filepath.Join(t.TempDir(), "cp"), n, settings...)
}

// newClusterWithPrefix starts a control plane in the given prefix directory.
func newClusterWithPrefix(t testing.TB, prefix string, settings ...string) *cluster {
	t.Helper()
	return startCluster(t, "", prefix, 0, settings...)
}

func startCluster(t testing.TB, dir, prefix string, n int, settings ...string) *cluster {
	t.Helper()
	c := prepareCluster(t, dir, prefix, settings...)
	c.control.start()
	c.awaitAdminAPI()
	for range n {
		c.addNode()
	}
	return c
}

// prepareCluster creates a control plane without starting it.
func prepareCluster(t testing.TB, dir, prefix string, settings ...string) *cluster {
	c := &cluster{t: t, dir: dir, prefix: prefix, clusterAddress: process.FreeAddress()}
	admin, status := process.FreeAddress(), process.FreeAddress()
	c.client = newAdminClient(t, admin)
	c.status = "http://" + status
	c.control = &program{t: t, name: "sluice-controlplane", dir: dir, args: append([]string{
		"--prefix", c.prefix, "--admin_listen", admin, "--cluster_listen", c.clusterAddress, "--status_listen", status,
	}, settings...)}
	return c
}

// awaitAdminAPI waits until the Admin API responds.
func (c *cluster) awaitAdminAPI() {
	c.t.Helper()
	eventually(c.t, waitTimeout, func() error { return c.try("GET", "/", nil).checkStatus(200) }, c.control)
}

// certificateFlags returns the flags that give a node the shared cluster certificate.
func (c *cluster) certificateFlags() []string {
	return []string{
		"--cluster_cert", filepath.Join(c.prefix, process.ClusterCert), "--cluster_cert_key", filepath.Join(c.prefix, process.ClusterKey),
	}
}

// newEnforcingCluster starts a control plane whose super-admin has the token "root".
func newEnforcingCluster(t *testing.T, settings ...string) *cluster {
	t.Helper()
	c := newCluster(t, 0, settings...)
	c.control.stop()
	c.control.args = append(c.control.args, "--enforce_rbac", "on", "--password", "root")
	c.control.start()
	eventually(t, waitTimeout, func() error { return c.try("GET", "/", nil).checkStatus(401) }, c.control)
	return c
}

// startUntilListening does not wait for readiness, which a control plane on a lost store never reports.
func (c *cluster) startUntilListening() {
	c.t.Helper()
	c.control.start()
	status := &client{t: c.t, base: c.status}
	eventually(c.t, waitTimeout, func() error { return status.try("GET", "/status", nil).checkStatus(200) }, c.control)
}

// startUntilReady starts the stopped control plane and waits until it is ready.
func (c *cluster) startUntilReady() {
	c.t.Helper()
	c.control.start()
	c.awaitVerdict(200, "")
}

// startControlFrom starts the stopped control plane with the binary in dir.
func (c *cluster) startControlFrom(dir string) {
	c.t.Helper()
	c.control.dir = dir
	c.control.start()
	c.awaitAdminAPI()
}

// awaitVerdict waits for a response of the control plane's /status/ready.
func (c *cluster) awaitVerdict(code int, reason string) {
	c.t.Helper()
	status := &client{t: c.t, base: c.status}
	eventually(c.t, waitTimeout, func() error {
		r := status.try("GET", "/status/ready", nil)
		if !strings.Contains(string(r.body), reason) {
			return fmt.Errorf("/status/ready = %s, want %q", r.body, reason)
		}
		return r.checkStatus(code)
	}, c.control)
}

// copiedCertificateFlags returns the flags for a copy of the shared certificate, which outlives the prefix.
func (c *cluster) copiedCertificateFlags() []string {
	dir := c.t.TempDir()
	for _, name := range []string{process.ClusterCert, process.ClusterKey} {
		copyFile(c.t, filepath.Join(dir, name), filepath.Join(c.prefix, name))
	}
	return []string{"--cluster_cert", filepath.Join(dir, process.ClusterCert), "--cluster_cert_key", filepath.Join(dir, process.ClusterKey)}
}
