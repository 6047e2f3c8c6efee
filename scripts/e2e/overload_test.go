package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const (
	// overloadMemoryLimit is the memory limit of an overloaded node, in bytes.
	overloadMemoryLimit = 512 << 20
	// overloadMemorySlack is the number of bytes by which the node's memory use may remain higher after a
	// load than before it. The Go runtime retains some metadata sized for the peak heap.
	overloadMemorySlack = 48 << 20
)

// fullOverloadEnabled reports whether to run every load at full size, as `make overload-test` does.
func fullOverloadEnabled() bool { return os.Getenv("OVERLOAD") != "" }

// parallelUnlessFullOverload makes the short run of an overload test parallel. At full size, a load needs
// the machine's cores and file descriptors for itself.
func parallelUnlessFullOverload(t *testing.T) {
	t.Helper()
	if !fullOverloadEnabled() {
		t.Parallel()
	}
}

// overloadCluster is a cluster with one node that has default settings and a memory limit.
type overloadCluster struct {
	*cluster

	node  *node
	h2c   string // address of a listener for HTTP/2 without TLS
	keys  int
	limit int64 // of the node's memory, in bytes
}

// newOverloadCluster starts the cluster. prepare may change how the node is started.
func newOverloadCluster(t *testing.T, prepare ...func(n *node)) *overloadCluster {
	t.Helper()
	return newOverloadClusterWithLimit(t, overloadMemoryLimit, prepare...)
}

func newOverloadClusterWithLimit(t *testing.T, limit int, prepare ...func(n *node)) *overloadCluster {
	t.Helper()
	o := &overloadCluster{limit: int64(limit), cluster: newCluster(t, 0), h2c: process.FreeAddress()}
	o.addService("plain", newEcho(t, "up").URL, "/plain")
	o.addService("keyed", newEcho(t, "up").URL, "/keyed")
	o.must("POST", "/routes/keyed/plugins", form("name", "key-auth"), 201)
	o.must("POST", "/consumers", form("username", "overload"), 201)
	n := o.newNode()
	for i, a := range n.args {
		if a == "--proxy_listen" {
			n.args[i+1] += ", " + o.h2c + " http2"
		}
	}
	for _, p := range prepare {
		p(n)
	}
	if dir := createMemoryCgroup(t, limit); dir != "" {
		n.wrap = append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}, n.wrap...)
	} else {
		t.Log("cannot create a cgroup: using GOMEMLIMIT at 90% of the limit, as the Helm chart does")
		n.env = append(n.env, "GOMEMLIMIT="+strconv.Itoa(limit/10*9))
	}
	n.start()
	n.awaitReady()
	o.node = n
	return o
}

// createMemoryCgroup creates a child of the test's own cgroup, with its memory limited to limit bytes. It
// returns the cgroup's directory, or "" if creating it is not permitted.
func createMemoryCgroup(t *testing.T, limit int) string {
	t.Helper()
	groups, _ := os.ReadFile("/proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, group, v1 := strings.Cut(strings.TrimSpace(line), ":memory:")
		parent, file := "/sys/fs/cgroup/memory"+group, "memory.limit_in_bytes"
		if group, v2 := strings.CutPrefix(strings.TrimSpace(line), "0::"); v2 {
			parent, file = "/sys/fs/cgroup"+group, "memory.max"
		} else if !v1 {
			continue
		}

		if _, err := os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
			continue
		}
		dir, err := os.MkdirTemp(parent, "sluice-test-") //nolint:usetesting // the directory is a cgroup
		if err != nil {
			continue
		}

		t.Cleanup(func() { // runs after the node has been killed, so the cgroup can be removed
			ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
			defer cancel()
			if err := process.Poll(ctx, func() error { return os.Remove(dir) }); err != nil {
				t.Error(err)
			}
		})
		if os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(limit)), 0o600) == nil {
			return dir
		}
	}
	return ""
}

// checkSurvivesLoad checks that the node survives a load. The load function returns once the load is
// established, and sustains it until ctx is done. Meanwhile the node must stay under its memory limit,
// serve a plain route and /status/ready, and apply a key revocation. Its memory use must return to
// normal within 30 s afterwards.
func (o *overloadCluster) checkSurvivesLoad(t *testing.T, load func(ctx context.Context)) {
	t.Helper()
	n := o.node
	o.keys++
	key := "key-" + strconv.Itoa(o.keys)
	keyed := func(status int) func() error {
		return func() error { return n.try("GET", "/keyed", nil, headers{"apikey", key}).checkStatus(status) }
	}
	o.must("POST", "/consumers/overload/key-auth", form("key", key), 201)
	eventually(t, waitTimeout, keyed(200), n.program)
	before, _ := o.residentMemory()

	ctx, end := context.WithCancel(t.Context())
	var probing sync.WaitGroup
	defer probing.Wait()
	defer end()
	var peak int64
	probing.Go(func() { peak = o.probeUntilDone(ctx, t) })
	load(ctx)
	o.must("DELETE", "/consumers/overload/key-auth/"+key, nil, 204)
	eventually(t, waitTimeout, keyed(401), n.program)
	end()
	probing.Wait()

	ended := time.Now()
	var after int64
	eventually(t, 30*time.Second, func() (err error) {
		if after, err = o.residentMemory(); err == nil && after > before+overloadMemorySlack {
			err = fmt.Errorf("the node still has %d MiB, and had %d MiB before the load", after>>20, before>>20)
		}
		return err
	}, n.program)
	highest, err := o.procStatus("VmHWM:")
	if err != nil || highest >= o.limit {
		t.Errorf("peak RSS is %d MiB (%v), want less than %d MiB", highest>>20, err, o.limit>>20)
	}
	t.Logf("anonymous memory: %d MiB before, %d MiB at most, %d MiB %.0f s after; peak RSS since the start: %d MiB",
		before>>20, peak>>20, after>>20, time.Since(ended).Seconds(), highest>>20)
}

// probeUntilDone polls the route /plain and /status/ready until ctx is done. It returns the node's peak memory
// use in bytes.
func (o *overloadCluster) probeUntilDone(ctx context.Context, t *testing.T) (peak int64) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		for _, r := range []*response{
			o.node.try("GET", "/plain", nil), o.node.try("POST", "/plain", object{"a": 1}), o.node.status.try("GET", "/status/ready", nil),
		} {
			if err := r.checkStatus(200); err != nil {
				t.Errorf("under load: %v", err)
				return peak
			}
		}
		now, _ := o.residentMemory()
		peak = max(peak, now)
		select {
		case <-ctx.Done():
			return peak
		case <-ticker.C:
		}
	}
}

// residentMemory returns the node's resident bytes, without the pages of its binary.
func (o *overloadCluster) residentMemory() (int64, error) { return o.procStatus("RssAnon:") }

func (o *overloadCluster) procStatus(field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", o.node.proc.PID()))
	if err != nil {
		return 0, err
	}
	var kib int64
	_, rest, _ := strings.Cut(string(status), field)
	_, err = fmt.Sscan(rest, &kib)
	return kib << 10, err
}

// metric returns the value of one of the node's metrics that has no labels.
func (o *overloadCluster) metric(t *testing.T, name string) (value int64) {
	t.Helper()
	_, rest, _ := strings.Cut(string(o.node.status.get("/metrics").body), "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		t.Fatalf("metric %s: %v", name, err)
	}
	return value
}
