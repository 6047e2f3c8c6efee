// Package rpc is the gRPC server of cluster_listen. It translates node messages into hub calls and hub
// deliveries into messages. It enforces wire limits and validates node input, but makes no decisions
// about configuration.
package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/handshake"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/quotareset"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Options configures a Server.
type Options struct {
	Hub *hub.Hub
	// Nodes is the list that Hub reports to.
	Nodes *nodelist.List
	// Requests handles the requests of nodes; nil rejects them.
	Requests NodeRequestHandler
	// Traffic receives the nodes' traffic metrics; nil discards them.
	Traffic Traffic
	// Usage stores the requests of consumers; nil rejects them.
	Usage usage.Ledger
	// QuotaResets is served to nodes; nil means that there are none.
	QuotaResets *quotareset.Log
	// TLS requests and verifies client certificates; see clustertls.Identity.Server, or
	// identity.Authority.Server if nodes may join.
	TLS *tls.Config
	// Failures receives the failed handshakes; nil only logs them.
	Failures *handshake.Failures
	// Members authenticates joined nodes; nil disables joining.
	Members Members
	// Audit records successful and rejected joins; nil disables auditing.
	Audit *audit.Log
	// Replicated tells nodes that other control planes may be behind the same address.
	Replicated bool
	// Version is the product version reported to nodes.
	Version string
	// DefaultWorkspaceID is the ID that the Admin API shows for the default workspace, for the nodes' logs and metrics.
	DefaultWorkspaceID string
	// Plugins are those of this control plane. Nodes get their roles.
	Plugins *pluginset.Set
	// Logger receives the server's logs; nil discards them.
	Logger hclog.Logger
}

// Server is the gRPC server of cluster_listen.
type Server struct {
	// nodes serves peers with a client certificate, and anonymous the others.
	nodes, anonymous *grpc.Server

	tls     *tls.Config
	health  *health.Server
	limiter *connLimiter
	sync    *syncService

	revocations *revocationFeed
	failures    *handshake.Failures
}

const (
	// maxReceive bounds a node's message; command results are the largest. Nodes rely on this limit and
	// those in limits.go, so none may be lowered.
	maxReceive          = 4 << 20
	maxAnonymousReceive = 64 << 10
	// The HTTP/2 receive windows are static, because bandwidth-delay product estimation costs a ping per
	// message. A node's holds all the reports and usage that it may have in flight.
	nodeWindow, anonymousWindow = 4 << 20, 64 << 10
	maxStreams                  = 4
	maxHeaderBytes              = 16 << 10
	handshakeTimeout            = 20 * time.Second
	// idleTimeout closes a connection without calls.
	idleTimeout = time.Minute
	// minPingInterval is well below the 15 s keepalive of nodes.
	minPingInterval = 5 * time.Second
)

// New returns a Server.
func New(o Options) (*Server, error) {
	if o.Hub == nil || o.Nodes == nil || o.TLS == nil {
		return nil, errors.New("rpc server needs a hub, a node list and TLS")
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}

	s := &Server{
		nodes:     newGRPCServer(maxReceive, nodeWindow),
		anonymous: newGRPCServer(maxAnonymousReceive, anonymousWindow),
		tls:       o.TLS.Clone(),
		health:    health.NewServer(),
		limiter:   newConnLimiter(connLimits()),
	}
	s.failures = cmp.Or(o.Failures, &handshake.Failures{})
	s.tls.NextProtos = []string{"h2"}

	s.sync = &syncService{
		hub:                o.Hub,
		nodes:              o.Nodes,
		requests:           o.Requests,
		traffic:            o.Traffic,
		members:            o.Members,
		version:            o.Version,
		replicated:         o.Replicated,
		defaultWorkspaceID: o.DefaultWorkspaceID,
		log:                o.Logger,
		watchdog:           newWatchdog(),
	}
	s.sync.plugins = o.Plugins
	s.sync.usage = o.Usage
	s.sync.quotaResets = o.QuotaResets

	join := &joinService{
		members:  o.Members,
		nodes:    o.Nodes,
		audit:    o.Audit,
		log:      o.Logger,
		throttle: access.NewThrottle(nil),
		slots:    make(chan struct{}, maxConcurrentIssues),
	}

	for _, server := range []*grpc.Server{s.nodes, s.anonymous} {
		configv1.RegisterSyncServiceServer(server, s.sync)
		healthpb.RegisterHealthServer(server, s.health)
		if o.Members != nil {
			clusterv1.RegisterJoinServiceServer(server, join)
		}
	}

	s.revocations = newRevocationFeed(o.Members)
	if o.Members != nil {
		clusterv1.RegisterRevocationServiceServer(s.nodes, s.revocations)
	}

	s.SetServing(true)
	return s, nil
}

func newGRPCServer(maxMessage int, window int32) *grpc.Server {
	return grpc.NewServer(
		grpc.Creds(linkCredentials{credentials.NewTLS(nil)}), grpc.InTapHandle(debitCallCost), grpc.UnaryInterceptor(refundCallCost),
		grpc.ForceServerCodecV2(newCodec()), grpc.WaitForHandlers(true),
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.StaticStreamWindowSize(window), grpc.StaticConnWindowSize(window),
		grpc.ReadBufferSize(0), // TLS already buffers a record
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout, Timeout: sendTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPingInterval, PermitWithoutStream: true}),
	)
}

// SetServing sets what the health service reports. Nodes disconnect from a control plane that is not
// serving if another one is.
func (s *Server) SetServing(serving bool) {
	state := healthpb.HealthCheckResponse_NOT_SERVING
	if serving {
		state = healthpb.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", state)
	for name := range s.nodes.GetServiceInfo() {
		s.health.SetServingStatus(name, state)
	}
}

// Serve accepts nodes until Stop. It closes the listener.
func (s *Server) Serve(l net.Listener) error {
	ctx, stop := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { s.sync.watchdog.run(ctx) })
	defer work.Wait()
	defer stop()
	nodes := newHandoffListener(l)
	anonymous := newHandoffListener(l)
	defer func() {
		_ = nodes.Close()
		_ = anonymous.Close()
	}()
	work.Go(func() { _ = s.nodes.Serve(nodes) }) // Serve fails only when the listener is closed
	work.Go(func() { _ = s.anonymous.Serve(anonymous) })
	if err := s.accept(ctx, l, nodes, anonymous); !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("serve data planes on %s: %w", l.Addr(), err)
	}
	return nil
}

// Stop sends all nodes a goodbye, and closes the connections that remain after goodbyeTimeout or when
// ctx is done.
func (s *Server) Stop(ctx context.Context) {
	s.health.Shutdown()
	s.sync.hub.Stop()
	s.limiter.close()
	ctx, cancel := context.WithTimeout(ctx, goodbyeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.limiter.closeAuthenticated)()
	s.anonymous.Stop()
	s.nodes.GracefulStop()
	s.sync.work.Wait()
	s.revocations.stop()
}
