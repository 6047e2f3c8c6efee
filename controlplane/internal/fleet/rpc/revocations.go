package rpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
)

// revocationFeed serves RevocationService. One goroutine, started by the first call, reads the
// store for all callers.
type revocationFeed struct {
	clusterv1.UnimplementedRevocationServiceServer

	members Members
	current atomic.Pointer[revocationVersion]
	start   func()
	cancel  context.CancelFunc
	work    sync.WaitGroup
}

type revocationVersion struct {
	list     *clusterv1.RevocationList // nil before the first read
	replaced chan struct{}
}

func newRevocationFeed(members Members) *revocationFeed {
	ctx, cancel := context.WithCancel(context.Background())
	f := &revocationFeed{members: members, cancel: cancel}
	f.current.Store(&revocationVersion{replaced: make(chan struct{})})
	f.start = sync.OnceFunc(func() { f.work.Go(func() { members.WatchRevocations(ctx, f.publish) }) })
	return f
}

// stop must be called after the last handler has returned.
func (f *revocationFeed) stop() {
	f.cancel()
	f.work.Wait()
}

func (f *revocationFeed) publish(nodes []*identity.Node, grace time.Duration) {
	list := &clusterv1.RevocationList{GraceMs: grace.Milliseconds()}
	for _, n := range nodes {
		list.Nodes = append(list.Nodes, &clusterv1.Revocation{NodeId: n.ID, Revoked: n.RevokedAt != 0, MinEpoch: n.Epoch})
	}
	if !proto.Equal(list, f.current.Load().list) {
		previous := f.current.Swap(&revocationVersion{list, make(chan struct{})})
		close(previous.replaced)
	}
}

// Watch implements clusterv1.RevocationServiceServer.
func (f *revocationFeed) Watch(m *clusterv1.WatchRequest, stream clusterv1.RevocationService_WatchServer) error {
	ctx := stream.Context()
	link, err := linkOf(ctx)
	if err != nil {
		return err
	}

	// Sync first: a control plane that is cut off from the database must not send a list older than the
	// one that the node has.
	if err := f.members.Sync(ctx); err != nil {
		return status.Error(codes.Unavailable, "the store is unreachable")
	}

	f.start()
	for {
		version := f.current.Load()
		// Ignore ErrExpired: the connection may outlive the certificate used in its handshake, which
		// the node has since renewed.
		if err := f.members.Admit(link.State, truncateMessage(m.GetNodeId())); err != nil && !errors.Is(err, identity.ErrExpired) {
			return joinStatus(err)
		}

		if version.list != nil {
			if err := stream.Send(&clusterv1.WatchResponse{Revocations: version.list}); err != nil {
				return err
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-version.replaced:
		}
	}
}
