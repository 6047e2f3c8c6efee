package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// diskSteps returns the steps that fill, write-protect or wipe a disk, or make the database unwritable.
func diskSteps(store string) []modelStep {
	steps := []modelStep{
		{name: "fullNodeDisk", run: (*modelRun).fullNodeDisk, needs: needsMount},
		{name: "readOnlyNodeDisk", run: (*modelRun).readOnlyNodeDisk, needs: needsMount},
		{name: "wipeNodeDisk", run: (*modelRun).wipeNodeDisk},
		{name: "fullControlPlaneDisk", run: (*modelRun).fullControlPlaneDisk, needs: needsMount},
		{name: "readOnlyControlPlaneDisk", run: (*modelRun).readOnlyControlPlaneDisk, needs: needsMount},
	}
	if store == "postgres" {
		return append(steps,
			modelStep{name: "wipeControlPlaneDisk", run: (*modelRun).wipeControlPlaneDisk},
			modelStep{name: "readOnlyDatabase", run: (*modelRun).readOnlyDatabase},
			modelStep{name: "crashDatabase", run: (*modelRun).crashDatabase})
	}
	return steps
}

var canMountTmpfs = sync.OnceValue(func() bool {
	dir, err := os.MkdirTemp(buildDir, "mount")
	if err != nil || exec.Command("mount", "-t", "tmpfs", "tmpfs", dir).Run() != nil {
		return false
	}
	return exec.Command("umount", "-l", dir).Run() == nil
})

// mountDisk gives a prefix its own file system, at its parent directory, if a step of the plan needs that.
func (m *modelRun) mountDisk(prefix, size string) {
	if m.plan.needs(needsMount) {
		mountTmpfs(m.t, filepath.Dir(prefix), size)
	}
}

// remount makes the disk of a prefix read-only (ro) or writable (rw). The kernel refuses ro while a process has
// a file open for writing.
func (m *modelRun) remount(prefix, mode string) {
	m.logStep("    remount the disk %s", mode)
	if out, err := exec.Command("mount", "-o", "remount,"+mode, filepath.Dir(prefix)).CombinedOutput(); err != nil {
		m.t.Fatalf("remount %s: %v: %s", prefix, err, out)
	}
}

func (m *modelRun) wipe(path string) {
	m.logStep("    delete %s", filepath.Base(path))
	if err := os.RemoveAll(path); err != nil {
		m.t.Fatal(err)
	}
}

// writePadding writes an entity that the model ignores, and that needs new disk space.
func (m *modelRun) writePadding() *response {
	return m.c.try("PUT", "/services/"+m.newName("padding"), object{"host": "h", "tags": []string{strings.Repeat("x", 20_000)}})
}

// revokeOnUnwritableNode revokes access that a node cannot save, and restarts the node without its control plane.
func (m *modelRun) revokeOnUnwritableNode(n *modelNode) {
	if err := m.writePadding().checkStatus(200); err != nil {
		m.t.Fatal(err)
	}
	m.revokeSomething()
	m.syncAndCheckNodes()
	m.awaitProblem(causeNodeDisk, n.name)
	m.restartWithoutControlPlane(n, m.rnd.IntN(2) == 0, func() {})
}

func (m *modelRun) fullNodeDisk() {
	defer m.record(usageAtRisk{})
	n := pickRandom(m, m.nodes)
	m.logStep("fill the disk of %s", n.name)
	free := fillDisk(m.t, filepath.Dir(n.prefix))
	m.revokeOnUnwritableNode(n)
	m.logStep("free the disk")
	free()
	m.syncAndCheckNodes()
	m.awaitNoProblem(causeNodeDisk)
}

func (m *modelRun) readOnlyNodeDisk() {
	defer m.record(usageAtRisk{})
	n := pickRandom(m, m.nodes)
	m.restart(n, false, func() { m.remount(n.prefix, "ro") })
	m.awaitRecovery(n)
	m.revokeOnUnwritableNode(n)
	m.remount(n.prefix, "rw")
	m.syncAndCheckNodes()
	m.awaitNoProblem(causeNodeDisk)
	n.awaitSavedRevocations("graceMs", true)
}

// wipeNodeDisk restarts a node with an empty disk, and so with a new ID.
func (m *modelRun) wipeNodeDisk() {
	defer m.record(usageAtRisk{})
	m.revokeSomething()
	m.syncAndCheckNodes()
	n := pickRandom(m, m.nodes)
	m.restart(n, false, func() { m.wipe(n.prefix) })
	m.awaitRecovery(n)
	n.awaitSavedRevocations("graceMs", true)
}

// breakStore calls begin, which returns the function that ends its fault, and writes until the store refuses.
// It then tries a revocation. That holds if it is acknowledged, and is repeated later if not.
func (m *modelRun) breakStore(begin func() (end func())) {
	name, c := m.aclMemberConsumer()
	client := m.startClient()
	end := begin()
	for written := 0; m.writePadding().status == 200; written++ {
		if written == 1000 {
			m.t.Fatalf("the store took %d writes during its fault", written)
		}
	}
	m.awaitProblem(causeStore, modelControlPlane)
	client.send()
	r := m.c.try("DELETE", "/key-auths/"+c.key, nil)
	m.logStep("delete %s: status %d", c.key, r.status)
	m.logStep("repair the store")
	end()
	if r.status != 204 {
		m.recordAwaited(func() any {
			return writeAwaited{modelControlPlane, m.c.try("DELETE", "/key-auths/"+c.key, nil).checkStatus(204)}
		})
	}
	m.state.consumers[name] = modelConsumer{"", true}
	client.finish()
	m.awaitNoProblem(causeStore)
}

// fullControlPlaneDisk fills the disk that holds the store, or the replica of a store in PostgreSQL.
func (m *modelRun) fullControlPlaneDisk() {
	m.breakStore(func() func() {
		m.logStep("fill the disk of the control plane")
		return fillDisk(m.t, filepath.Dir(m.c.prefix))
	})
}

func (m *modelRun) setDatabaseReadOnly(value string) {
	m.db.primary.SQL(m.t, "ALTER SYSTEM SET default_transaction_read_only = "+value)
	m.db.primary.SQL(m.t, "SELECT pg_reload_conf()")
}

// readOnlyDatabase does what managed PostgreSQL services do when their disk is full.
func (m *modelRun) readOnlyDatabase() {
	m.breakStore(func() func() {
		m.logStep("make the database read-only")
		m.setDatabaseReadOnly("on")
		return func() { m.setDatabaseReadOnly("off") }
	})
}

func (m *modelRun) crashDatabase() {
	m.revokeSomething()
	m.breakStore(func() func() {
		m.logStep("crash the database")
		m.db.primary.Crash()
		return func() { m.db.primary.Start(m.t) }
	})
}

// readOnlyControlPlaneDisk starts the control plane on a read-only disk. It may exit, or refuse writes.
func (m *modelRun) readOnlyControlPlaneDisk() {
	m.revokeSomething()
	client := m.startClient()
	m.stopControlPlane()
	m.remount(m.c.prefix, "ro")
	m.c.control.start()
	ctx, cancel := context.WithTimeout(m.t.Context(), waitTimeout)
	defer cancel()
	if process.Poll(ctx, func() error { return m.c.try("GET", "/", nil).checkStatus(200) }, m.c.control.proc) == nil {
		m.awaitProblem(causeStore, modelControlPlane)
	} else if ctx.Err() != nil || m.c.control.proc.ExitCode() == 0 {
		m.t.Fatal("with a read-only disk, the control plane neither responds nor exits with an error")
	}
	client.send()
	m.c.control.kill()
	m.remount(m.c.prefix, "rw")
	m.startControlPlane()
	client.finish()
}

// wipeControlPlaneDisk loses nothing, because the store is in PostgreSQL.
func (m *modelRun) wipeControlPlaneDisk() {
	defer m.record(ledgerLost{})
	m.revokeSomething()
	m.stopControlPlane()
	m.wipe(m.c.prefix)
	m.startControlPlane()
}
