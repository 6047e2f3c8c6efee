package peer

import (
	"context"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

// Limits of one listener. They keep peers from taking resources away from the proxy.
const (
	maxStreams   = 2
	maxTransfers = 4
	maxRequest   = 4 << 10
	// batchSize is the approximate size in bytes of one message of entities.
	batchSize = 256 << 10
)

// Source provides the node's stable configuration, without the changes of a staged rollout.
type Source interface {
	StablePosition() (config.Position, error)
	Stable() (config.Update, error)
}

type service struct {
	clusterv1.UnimplementedPeerServiceServer

	node      *Node
	source    Source
	transfers chan struct{}
}

// Serve sends the configuration of source to peers until ctx ends. The caller limits the connections of l.
func (n *Node) Serve(ctx context.Context, l net.Listener, source Source) error {
	server := grpc.NewServer(
		grpc.Creds(n.o.Trust.credentials()), grpc.ConnectionTimeout(offerTimeout), grpc.WaitForHandlers(true),
		grpc.MaxRecvMsgSize(maxRequest), grpc.MaxHeaderListSize(maxRequest), grpc.MaxConcurrentStreams(maxStreams),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 15 * time.Second, MaxConnectionAgeGrace: transferTimeout}),
	)
	clusterv1.RegisterPeerServiceServer(server, &service{node: n, source: source, transfers: make(chan struct{}, maxTransfers)})
	defer server.Stop()
	defer context.AfterFunc(ctx, server.Stop)()
	if err := server.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// authorize checks the calling node against the revocation list, and returns the list if the node is
// allowed.
func (s *service) authorize(ctx context.Context, id string) (*revocationList, error) {
	list := s.node.list.Load()
	if list == nil {
		return nil, status.Error(codes.Unavailable, "the peer has no revocation list")
	}
	caller, _ := grpcpeer.FromContext(ctx)
	if err := checkNotRevoked(list, leafOf(caller), id); err != nil {
		s.node.log.Warn("refused a peer", "address", caller.Addr.String(), "error", err)
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	return list, nil
}

// Offer implements clusterv1.PeerServiceServer.
func (s *service) Offer(ctx context.Context, m *clusterv1.OfferRequest) (*clusterv1.OfferResponse, error) {
	list, err := s.authorize(ctx, m.GetNodeId())
	if err != nil {
		return nil, err
	}
	p, err := s.source.StablePosition()
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &clusterv1.OfferResponse{NodeId: s.node.o.NodeID, Position: encodePosition(p), Revocations: list}, nil
}

// Fetch implements clusterv1.PeerServiceServer.
func (s *service) Fetch(m *clusterv1.FetchRequest, stream clusterv1.PeerService_FetchServer) error {
	if _, err := s.authorize(stream.Context(), m.GetNodeId()); err != nil {
		return err
	}
	select {
	case s.transfers <- struct{}{}:
		defer func() { <-s.transfers }()
	default:
		return status.Errorf(codes.ResourceExhausted, "the peer is already sending to %d nodes", maxTransfers)
	}

	u, err := s.source.Stable()
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	s.node.log.Info("sending the configuration to a peer", "node_id", m.GetNodeId(), "revision", u.To.Revision)

	nodes, counts := s.node.o.Leases.Counts()
	batch := &clusterv1.FetchResponse{Position: encodePosition(u.To), OptionalPlugins: u.OptionalPlugins, Nodes: uint32(nodes)}
	size := 0
	sendIfFull := func(added int) error {
		size += added
		if size < batchSize {
			return nil
		}
		full := batch
		batch = &clusterv1.FetchResponse{Position: full.GetPosition(), Nodes: full.GetNodes()}
		size = 0
		return stream.Send(full)
	}

	for _, c := range u.Changes {
		batch.Entities = append(batch.Entities, &configv1.Change{
			Op:             configv1.Change_OP_PUT,
			Kind:           c.Kind,
			Id:             c.ID,
			Body:           c.Body,
			MustUnderstand: c.MustUnderstand,
		})
		if err := sendIfFull(len(c.ID) + len(c.Body)); err != nil {
			return err
		}
	}

	for consumer, reset := range s.node.o.QuotaResets.All() {
		batch.QuotaResets = append(batch.QuotaResets, &configv1.QuotaReset{Id: reset, Consumer: consumer})
		if err := sendIfFull(len(reset) + len(consumer)); err != nil {
			return err
		}
	}

	for _, c := range counts {
		batch.QuotaCounts = append(batch.QuotaCounts, &clusterv1.QuotaCount{
			Table:       []byte(c.Table),
			Counter:     []byte(c.Counter),
			WindowStart: c.Window.Start,
			WindowEnd:   c.Window.End,
			Limit:       c.Limit,
			Taken:       c.Taken,
			Overdraft:   c.Overdraft,
		})
		if err := sendIfFull(len(c.Table) + len(c.Counter)); err != nil {
			return err
		}
	}

	return stream.Send(batch)
}

func encodePosition(p config.Position) *configv1.Position {
	return &configv1.Position{Lineage: p.Lineage, Generation: p.Generation, Revision: p.Revision, Root: p.Root[:]}
}
