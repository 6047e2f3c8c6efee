package controlclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/missing"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

// A node follows one store. It takes another store's configuration only if an operator confirmed that store,
// or if it lacks nothing that the node serves. It returns to a store that it has left only after a restore or a
// forced release there.

// A node that serves entities offers both ALPN protocols in the TLS handshake, with its store's lineage appended
// to alpnStore. They are all that a control plane that has lost its keys can learn from the node.
const (
	alpnConfigured = "sluice-configured"
	alpnStore      = "sluice-store/"
)

// These values of EntityError.Field mark the errors with which a node refuses another store's configuration.
const (
	otherStoreField  = "lineage"
	formerStoreField = "former_lineage"
)

// maxFormerAddresses bounds Client.formerAddresses.
const maxFormerAddresses = 16

// peerCheckTimeout bounds how long the peers can delay the configuration of a new store.
const peerCheckTimeout = 5 * time.Second

const otherStoreAdvice = "check the control plane's store_url; if that store was lost, stop the control plane and run `restore`, " +
	"load the whole configuration while this node is connected, or refill it, which `nodes release` allows; to serve this store as it is, run `nodes release --force`"

const formerStoreMessage = "this node has left this store for another one, so it may lack later revocations: " +
	"to return to it, run `nodes release --force` or `restore`"

var (
	errPeerConfig  = errors.New("reconnecting to report the configuration from a peer")
	errFormerStore = errors.New("looking for another control plane, because this node has left this one's store")
)

// confirmation is the part of another store's configuration that a snapshot may replace.
type confirmation uint8

const (
	confirmsNothing confirmation = iota
	confirmsDefaultWorkspace
	confirmsAll
)

func confirmationOf(m *configv1.SnapshotChunk) confirmation {
	switch {
	case !m.GetRemovalIntended():
		return confirmsNothing
	case m.GetDefaultWorkspaceOnly():
		return confirmsDefaultWorkspace
	}
	return confirmsAll
}

// hasLeft reports whether the node has left the store with a lineage.
func (c *Client) hasLeft(lineage string) bool {
	if c.o.Guard == nil {
		return false
	}
	_, left := c.o.Guard.LeftAt(lineage)
	return left
}

// mayReturn reports false for a snapshot of a store that the node has left, unless an operator has confirmed that store since.
func (c *Client) mayReturn(to config.Position, m *configv1.SnapshotChunk) bool {
	if c.o.Guard == nil {
		return true
	}
	leftAt, left := c.o.Guard.LeftAt(to.Lineage)
	if !left {
		return true
	}
	forced := m.GetForcedAt()
	return isOlderRevision(leftAt, config.Position{Lineage: to.Lineage, Generation: forced.GetGeneration(), Revision: forced.GetRevision()})
}

// refuseFormerStore rejects a snapshot of a store that the node has left. The session lasts a while, so that the
// operator sees why, and then ends, because the node's own control plane may be back.
func (s *session) refuseFormerStore(ctx context.Context, to config.Position) error {
	c := s.c
	if !s.leaving {
		s.leaving = true
		stay := retry.Backoff{First: 2 * time.Second, Max: c.o.MaxBackoff, Jitter: 0.25}.Delay(len(c.formerAddresses))
		c.formerAddresses = append(c.formerAddresses[max(0, len(c.formerAddresses)-maxFormerAddresses+1):], c.dialed)
		s.work.Go(func() {
			if retry.Sleep(ctx, stay) && c.Status().Position.Lineage != to.Lineage {
				c.endSession(errFormerStore)
			}
		})
	}
	return s.reject(to, c.Status().Position, []config.EntityError{{Field: formerStoreField, Message: formerStoreMessage}})
}

// checkStore returns an error if the node must keep to its store rather than take a snapshot.
func (c *Client) checkStore(ctx context.Context, u *config.Update, confirmed confirmation) error {
	f := c.Status()
	switch {
	case confirmed == confirmsAll, u.To.Lineage == f.Position.Lineage:
		return nil
	case f.Position.IsZero(), f.ServesLostStore:
		return c.checkFirstStore(ctx, u.To.Lineage)
	}
	_, served := c.snapshot()
	found := missing.Find(missing.Options{
		Kinds:               c.o.Kinds,
		Served:              served,
		Offered:             u.Changes,
		NamedWorkspacesOnly: confirmed == confirmsDefaultWorkspace,
	})
	if found.Count > 0 {
		return fmt.Errorf("this node serves another store's configuration, of which this store lacks %s", found)
	}
	return nil
}

// checkFirstStore is checkStore for a node that has no configuration to compare.
func (c *Client) checkFirstStore(ctx context.Context, lineage string) error {
	if c.servedOtherStore(lineage) {
		return errors.New("the store is new, but this node has served another store's configuration")
	}
	ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
	defer cancel()
	if c.o.Peers != nil && c.o.Peers.HasOtherStore(ctx, lineage) {
		return errors.New("the store is new, but a peer serves another store's configuration")
	}
	return nil
}

// servedOtherStore reports whether the floor shows entities of another store.
func (c *Client) servedOtherStore(lineage string) bool {
	if c.o.Guard == nil {
		return false
	}
	floor := c.o.Guard.Floor()
	return floor.HasEntities() && floor.Lineage != lineage
}

// refuseStore rejects a snapshot for the reason that checkStore gave.
func (s *session) refuseStore(to config.Position, reason error) error {
	why := config.EntityError{Field: otherStoreField, Message: reason.Error() + ": " + otherStoreAdvice}
	return s.reject(to, s.c.Status().Position, []config.EntityError{why})
}

// noteLostStore records what a Welcome says about its store. A configuration from a lost store falls below the
// floor, so that a restart does not serve it from the disk cache.
func (c *Client) noteLostStore(lost bool) {
	status := c.Status()
	floor := status.Position
	disowned := lost && floor.Lineage == status.Head.Lineage
	if disowned && c.o.Guard != nil {
		floor.Revision++
		c.o.Guard.RecordRevocation(floor)
	}
	c.updateStatus(func(f *Status) {
		f.headLost = lost
		f.ServesLostStore = f.ServesLostStore || disowned
	})
}

// controlPlaneHasConfig reports whether the node is connected to a store whose entities it may take.
func (f *Status) controlPlaneHasConfig() bool {
	refused := slices.ContainsFunc(f.Reasons, func(e config.EntityError) bool { return e.Field == otherStoreField || e.Field == formerStoreField })
	return f.Connected && f.Head.HasEntities() && !f.headLost && !refused
}

// endSession ends the current session, so that the node connects again.
func (c *Client) endSession(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancelSession != nil {
		c.cancelSession(cause)
	}
}

// announceConfigured names the node's store in the TLS configurations if the node serves any entity.
func (c *Client) announceConfigured(tlsFor func(host string) *tls.Config) func(host string) *tls.Config {
	serves := c.Status().Position
	if !serves.HasEntities() {
		return tlsFor
	}
	named := fmt.Sprintf("%s%.64s", alpnStore, serves.Lineage)
	return func(host string) *tls.Config {
		config := tlsFor(host).Clone()
		config.NextProtos = append(slices.Clone(config.NextProtos), alpnConfigured, named)
		return config
	}
}
