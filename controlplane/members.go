package controlplane

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/clustering"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/release"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
)

// fleet lists the nodes and sends commands to them.
type fleet struct {
	*nodelist.List
	*hub.Hub
}

func (c *ControlPlane) fleet() fleet { return fleet{c.nodes, c.hub} }

// members implements the Admin API's node membership operations. It combines the certificate authority
// with the node list, which disconnects nodes that are revoked or removed.
type members struct {
	*identity.Authority
	hub   *hub.Hub
	nodes *nodelist.List
	// advertised is the address at which nodes reach cluster_listen.
	advertised string
}

var _ clustering.Members = members{}

// revokedRetryDelay is how long a revoked node should wait before reconnecting. The node keeps retrying
// because "nodes forget" may lift the revocation.
const revokedRetryDelay = 10 * time.Second

// JoinLine implements clustering.Members.
func (m members) JoinLine(record *identity.Token, secret, address string) (token, line string, err error) {
	return state.Issuer{Authority: m.Authority, Address: m.advertised}.JoinLine(record, secret, address)
}

// Revoke implements clustering.Members.
func (m members) Revoke(ctx context.Context, id string) error {
	id = m.nodes.StatedID(id) // a process with a duplicate node ID is revoked under the ID that it claims
	known := m.Node(id)
	registered := known != nil && known.ForgottenAt == 0
	if _, err := uuid.Parse(id); err != nil {
		return identity.ErrNotFound
	}
	if !registered && !m.nodes.Known(id) {
		return identity.ErrNotFound
	}
	if err := m.Authority.Revoke(ctx, id); err != nil {
		return err
	}
	m.nodes.Evict(id, identity.ErrRevoked.Error(), revokedRetryDelay)
	return nil
}

// Forget implements clustering.Members.
func (m members) Forget(ctx context.Context, id string) error {
	known := m.Node(id)
	revoked := known != nil && known.RevokedAt != 0
	registered := known != nil && known.ForgottenAt == 0
	if m.nodes.Online(id) && !revoked && !registered {
		return clustering.ErrSharedCertificate
	}
	err := m.Authority.Forget(ctx, id)
	if err != nil && !errors.Is(err, identity.ErrNotFound) {
		return err
	}
	m.nodes.Evict(id, "the node was forgotten", 0)
	if m.nodes.Remove(id) {
		return nil
	}
	return err
}

// disconnect closes the session of a node that another control plane has revoked or removed.
func (m members) disconnect(n *identity.Node) {
	if n.RevokedAt != 0 {
		m.nodes.Evict(n.ID, identity.ErrRevoked.Error(), revokedRetryDelay)
	} else {
		m.nodes.Evict(n.ID, "the node was forgotten", 0)
	}
}

// Drain implements clustering.Members.
func (m members) Drain(ctx context.Context, id string, draining bool) error {
	_, err := m.hub.Command(ctx, id, "node", "drain", map[string]any{"on": draining})
	return err
}

func (c *ControlPlane) releaseNodes(ctx context.Context, request release.Request) (release.Result, error) {
	r, err := release.Run(ctx, c.store, c.nodes.Statuses(), request)
	if err == nil && r.Confirmed && !request.DryRun {
		r.Position = c.confirmStore(r.Position) //nolint:contextcheck // it must follow the committed release, even if the client has left
	}
	return r, err
}

// confirmStore calls hub.Hub.Confirm, unless this is a command, which has no nodes.
func (c *ControlPlane) confirmStore(p store.Position) store.Position {
	if c.hub == nil {
		return p
	}
	return c.hub.Confirm(p)
}

// openMembers opens the certificate authority. If that is new and the operator has supplied no
// cluster_cert, it creates the first join token.
func (c *ControlPlane) openMembers(ctx context.Context) error {
	advertised, err := state.Advertised(c.s, c.hostname)
	if err != nil {
		return err
	}
	authority, err := state.OpenAuthority(ctx, c.s, c.writeStore, c.store, identity.Options{Logger: c.log.Named("identity")})
	if err != nil {
		return err
	}
	c.members = members{authority, c.hub, c.nodes, advertised}

	if len(c.s.Listeners("cluster_listen")) == 0 {
		if c.s.SingleProcess() {
			return nil // no other node can join, so no token is needed
		}
		c.log.Warn("no data plane can connect because cluster_listen is off")
	}
	if !authority.Generated() || advertised == "" || state.Stateless(c.s) {
		return nil
	}
	if c.s.IsSet("cluster_cert") {
		return nil // nodes have a certificate
	}

	ctx = audit.WithRequest(ctx, &audit.Request{UserName: "control plane", Path: "start"})
	request := identity.TokenRequest{Life: firstTokenTTL, Uses: firstTokenUses, Comment: "created at first startup", By: "control plane"}
	known, secret, err := authority.CreateToken(ctx, request)
	if err != nil {
		return err
	}

	_, line, err := c.members.JoinLine(known, secret, "")
	if err != nil {
		return fmt.Errorf("cluster_advertise: %w", err)
	}
	c.log.Info("created the cluster CA", "file", filepath.Join(c.s.Path("prefix"), identity.CAKeyFile))

	// The token is never logged: whoever joins with it gets the whole configuration.
	path := filepath.Join(c.s.Path("prefix"), state.JoinTokenFile)
	if err := atomicfile.Write(path, []byte(line+"\n"), 0o600); err != nil {
		return fmt.Errorf("save the first join token: %w", err)
	}
	c.log.Info("created the first join token; pass the file or its content to a data plane as --join",
		"file", path, "uses", known.Uses, "expires", time.Unix(known.ExpiresAt, 0).UTC().Format(time.RFC3339))
	return nil
}

const (
	firstTokenTTL  = time.Hour
	firstTokenUses = 10
)
