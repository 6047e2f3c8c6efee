package e2e

import "path/filepath"

// lostWrites are writes that the nodes have applied, and that the store is about to lose.
type lostWrites struct {
	// before is what the store has without them.
	before modelState
	// consumer is the name of the consumer whose key they delete.
	consumer string
}

// prepareLostWrites adds the access that makeLostWrites revokes. Call it just before the store is copied.
func (m *modelRun) prepareLostWrites() lostWrites {
	name, _ := m.aclMemberConsumer()
	return lostWrites{m.state.clone(), name}
}

func (m *modelRun) makeLostWrites(lost lostWrites) {
	m.deleteKeyOf(lost.consumer, m.state.consumers[lost.consumer])
	for range m.rnd.IntN(3) {
		pickRandom(m, []func(){func() { m.addConsumer() }, m.revokeSomething})()
	}
	m.syncAndCheckNodes()
}

// acceptLoss reverts the writes in the model. Call it only for an operator's explicit act, or a failover under a running
// control plane: until then, the nodes must keep them.
func (m *modelRun) acceptLoss(lost lostWrites) {
	m.state = lost.before
	m.registerExpectedState(m.state)
}

// backUpBeforeLostWrites returns a backup file, and the writes that it lacks.
func (m *modelRun) backUpBeforeLostWrites() (string, lostWrites) {
	lost := m.prepareLostWrites()
	backup := filepath.Join(m.t.TempDir(), "backup")
	m.logStep("back up the store")
	m.c.cli().must("backup", backup)
	m.makeLostWrites(lost)
	return backup, lost
}

func (m *modelRun) restoreBackup() { m.restore(m.backUpBeforeLostWrites()) }

func (m *modelRun) restore(backup string, lost lostWrites) {
	m.logStep("restore the backup")
	m.c.control.stop()
	m.acceptLoss(lost)
	m.c.storeCLI().must("restore", backup)
	m.startControlPlane()
	m.deleteKey()
}

// failOverToLaggingStandby promotes a standby, and returns the writes that it lacks.
func (m *modelRun) failOverToLaggingStandby(beforePromotion func(lostWrites)) lostWrites {
	lost := m.prepareLostWrites()
	m.logStep("the standby stops replicating")
	m.db.promoteLagging(func() {
		m.makeLostWrites(lost)
		beforePromotion(lost)
		m.logStep("promote the standby")
	})
	return lost
}

// promoteLagging promotes a lagging standby under a running control plane. The nodes follow by themselves.
func (m *modelRun) promoteLagging() {
	defer m.record(ledgerLost{})
	m.failOverToLaggingStandby(m.acceptLossExceptDeletions)
	m.awaitProblem(causeLostWrites, modelControlPlane)
	m.syncAndCheckNodes()
	m.release()
}

// acceptLossExceptDeletions reverts the writes in the model, except those that a running control plane repeats.
func (m *modelRun) acceptLossExceptDeletions(lost lostWrites) {
	for name, c := range lost.before.consumers {
		now, exists := m.state.consumers[name]
		if !exists {
			delete(lost.before.consumers, name)
			continue
		}

		if now.key == "" {
			c.key = ""
		}
		if c.member && !now.member { // its ACL entry was either deleted or changed
			c.member = len(m.c.get("/consumers/"+name+"/acls").list("data")) > 0
		}
		lost.before.consumers[name] = c
	}
	m.acceptLoss(lost)
}

// promoteUnnoticed promotes a lagging standby while no control plane runs that could notice the loss.
func (m *modelRun) promoteUnnoticed() {
	defer m.record(ledgerLost{})
	lost := m.failOverToLaggingStandby(func(lostWrites) { m.stopControlPlane() })
	m.startBeforeNodes(causeLostWrites, func() {})
	m.releaseHeldNodes(lost)
}

// copyOldStore replaces the store file without the restore command.
func (m *modelRun) copyOldStore() {
	old, lost := m.backUpBeforeLostWrites()
	m.logStep("stop the control plane and put the backup in place of its store")
	m.c.control.stop()
	copyFile(m.t, m.c.storeFile(), old)
	m.startBeforeNodes(causeLostWrites, func() {})
	m.releaseHeldNodes(lost)
}

// releaseHeldNodes checks that the nodes keep the writes that the store has lost, and that the operator is told
// which access would return. The operator may repeat the revocation, and then releases the nodes.
func (m *modelRun) releaseHeldNodes(lost lostWrites) {
	m.awaitProblem(causeLostWrites, modelControlPlane)
	for _, n := range m.connectedNodes() {
		m.c.awaitState(n.node, "held")
		m.checkDenied(n)
		m.checkAllowed(n)
	}
	m.awaitLostAccess(lost)
	if m.rnd.IntN(2) == 0 {
		m.state = lost.before
		m.deleteKeyOf(lost.consumer, m.state.consumers[lost.consumer])
	} else {
		m.acceptLoss(lost)
	}
	m.release()
}

// awaitLostAccess waits until the problem list names the access that the store has brought back.
func (m *modelRun) awaitLostAccess(lost lostWrites) {
	m.recordAwaited(func() any {
		return lostAccessAwaited{lost.consumer, string(m.c.try("GET", "/clustering/problems", nil).body)}
	})
}

func (m *modelRun) release() {
	m.logStep("release the nodes")
	m.c.cli().must("nodes", "release")
	m.deleteKey()
	m.awaitNoProblem(causeLostWrites)
}
