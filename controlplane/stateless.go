package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/election"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// A stateless control plane starts with an empty store, and stands by until it holds kubernetes_lease. It then
// fills the store from the cluster, with its term as the generation, so that data planes refuse earlier leaders.
// A process has one term: nothing that it stored can come back after another leader has deleted it.

var errStandby = errors.New("this control plane stands by; the holder of kubernetes_lease serves")

// openElection creates the elector of a stateless control plane. The listeners must be open.
func (c *ControlPlane) openElection(context.Context) error {
	if !state.Stateless(c.s) {
		return nil
	}
	lock, err := c.kubernetes.Lease()
	if err != nil {
		return err
	}
	address, err := c.advertisedAdmin()
	if err != nil {
		return err
	}
	c.elector = election.New(election.Options{
		Lock:        lock,
		Identity:    c.hostname + "_" + uuid.New().String(),
		Address:     address,
		Logger:      c.log.Named("election"),
		Eligible:    c.checkCandidate,
		CanHandOver: c.kubernetes.SavesLastValid,
	})
	return nil
}

// advertisedAdmin returns where standbys reach this control plane's Admin API, or "" if that is off.
func (c *ControlPlane) advertisedAdmin() (string, error) {
	if len(c.adminListeners) == 0 {
		return "", nil
	}
	host, _, err := net.SplitHostPort(c.members.advertised)
	if err != nil {
		return "", fmt.Errorf("kubernetes_lease: requires this control plane's own address in cluster_advertise: %w", err)
	}
	for _, l := range c.adminListeners {
		if at, isTCP := l.Addr().(*net.TCPAddr); isTCP && !l.Setting.TLS {
			return net.JoinHostPort(host, strconv.Itoa(at.Port)), nil
		}
	}
	return "", errors.New("kubernetes_lease: requires a TCP address without ssl in admin_listen, to which standbys forward requests")
}

// leadOneTerm waits for the Lease and runs the leader's jobs, until ctx is done. Its error stops the process.
func (c *ControlPlane) leadOneTerm(ctx context.Context, jobs []func(context.Context) error) error {
	term, acquired := c.elector.Acquire(ctx)
	if !acquired {
		return nil
	}
	if _, err := c.store.RaiseGenerationAbove(term - 1); err != nil {
		return fmt.Errorf("begin term %d: %w", term, err)
	}

	if c.elector.MissedHandover() {
		c.kubernetes.NoteMissedHandover()
	}

	c.log.Info("this control plane is the leader", "term", term)
	leading, resign := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() { _ = c.cluster.Lead(leading, jobs...) }) // it logs the jobs' errors
	err := c.elector.Hold(ctx)
	resign()
	work.Wait()
	if err != nil {
		return fmt.Errorf("kubernetes_lease: exiting to start again as a standby: %w", err)
	}

	if err := c.elector.Release(ctx); err != nil {
		c.log.Warn("cannot release the Lease; a standby takes over when it expires", "error", err)
	}
	return nil
}

// isStandby reports whether this is a stateless control plane whose store lacks the cluster's objects.
func (c *ControlPlane) isStandby() bool {
	if c.elector == nil {
		return false
	}
	head, err := c.store.Position()
	return err != nil || c.awaitsFirstLoad(head.Revision)
}

// checkCandidate returns why another control plane should hold the Lease, or nil.
func (c *ControlPlane) checkCandidate() error {
	health := c.store.Health()
	return cmp.Or(health.Unavailable, health.LastWrite, c.kubernetes.CheckCandidate())
}

// checkElection returns why a stateless control plane can neither lead nor safely take over, or nil.
func (c *ControlPlane) checkElection() error {
	if c.elector == nil {
		return nil
	}
	if err := c.checkCandidate(); err != nil {
		return fmt.Errorf("cannot take kubernetes_lease: %w", err)
	}
	if err := c.elector.Stale(); err != nil {
		return fmt.Errorf("cannot read or renew kubernetes_lease: %w", err)
	}
	// An unfit standby keeps a rollout or a drain from stopping the leader. If the leader stops anyway, the standby takes over.
	if object := c.kubernetes.NeedsLastValid(); object != "" && c.elector.LacksHandover() {
		return fmt.Errorf("%s is invalid or missing, and the leader does not save last valid versions, so a takeover would refuse all requests", object)
	}
	return nil
}

// admitNode implements hub.Options.Admit. A leader that cannot renew its Lease may have a successor, so it serves
// only the nodes of its own term. New nodes then start from their peers.
func (c *ControlPlane) admitNode(serves store.Position) error {
	if c.isStandby() {
		return errStandby
	}
	if head, err := c.store.Position(); err == nil && store.SameHistory(serves, head) {
		return nil
	}
	return c.checkElection()
}
