package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
)

// Members authenticates nodes and issues their certificates; see identity.Authority. It is safe for
// concurrent use.
type Members interface {
	Sync(ctx context.Context) error
	WatchRevocations(ctx context.Context, publish func(nodes []*identity.Node, grace time.Duration))
	Admit(s tls.ConnectionState, nodeID string) error
	Adopt(ctx context.Context, s tls.ConnectionState) error
	Authenticate(tokenID, secret string) (*identity.Token, error)
	Join(ctx context.Context, r identity.JoinRequest) (*identity.Issued, error)
	Renew(ctx context.Context, shown *x509.Certificate, request []byte) (*identity.Issued, error)
}

// joinPath is the path of join requests in the audit log.
const joinPath = "/clustering/join"

// maxConcurrentIssues bounds the certificates that are issued concurrently.
const maxConcurrentIssues = 16

// joinService implements JoinService.
type joinService struct {
	clusterv1.UnimplementedJoinServiceServer

	members  Members
	nodes    *nodelist.List
	audit    *audit.Log // nil disables auditing
	log      hclog.Logger
	throttle *access.Throttle
	slots    chan struct{}
}

// Join implements clusterv1.JoinServiceServer.
func (j *joinService) Join(ctx context.Context, m *clusterv1.JoinRequest) (*clusterv1.JoinResponse, error) {
	address := addressOf(ctx)
	if _, blocked := j.throttle.Blocked(address); blocked {
		// Do not log or audit these: the attempts that caused the block were logged, and there may be
		// very many more.
		return nil, joinStatus(errTooManyAttempts)
	}

	r := &audit.Request{Method: "JOIN", Path: joinPath, ClientIP: address.String(), At: time.Now()}
	issued, joinErr := j.join(audit.WithRequest(ctx, r), m, r, address)
	code := 200
	if errors.Is(joinErr, errBusy) {
		return nil, joinStatus(joinErr)
	}

	if joinErr != nil {
		code = auditStatus(joinErr)
		j.log.Warn("join request rejected", "ip", r.ClientIP, "node_id", truncateMessage(m.GetNodeId()), "error", joinErr)
	}
	if j.audit != nil {
		why := ""
		if joinErr != nil {
			why = joinErr.Error()
		}
		j.audit.RecordRequest(r, code, why)
	}

	if joinErr != nil {
		return nil, joinStatus(joinErr)
	}
	return &clusterv1.JoinResponse{Issued: issued}, nil
}

var (
	errBusy            = errors.New("too many concurrent join requests")
	errTooManyAttempts = errors.New("too many attempts with invalid tokens")
	errConnected       = errors.New("a node with that id is connected: give this one another node_id, or stop the other one")
)

func (j *joinService) join(ctx context.Context, m *clusterv1.JoinRequest, r *audit.Request, address netip.Addr) (*clusterv1.Issued, error) {
	if err := j.members.Sync(ctx); err != nil { // another control plane may have just created the token
		return nil, err
	}

	token, err := j.members.Authenticate(truncateMessage(m.GetTokenId()), m.GetSecret())
	if token != nil {
		r.UserID = token.ID
		r.UserName = "join token " + token.ID
	}
	if err != nil && !errors.Is(err, identity.ErrTokenUsed) { // a used token is still valid for a retry by the node that used it
		if !j.throttle.Delay(ctx, address) {
			return nil, errTooManyAttempts
		}
		return nil, err
	}

	if j.nodes.Online(m.GetNodeId()) {
		return nil, errConnected
	}
	select {
	case j.slots <- struct{}{}:
		defer func() { <-j.slots }()
	default:
		return nil, errBusy
	}

	issued, err := j.members.Join(ctx, identity.JoinRequest{
		TokenID:  m.GetTokenId(),
		Secret:   m.GetSecret(),
		NodeID:   m.GetNodeId(),
		Hostname: m.GetHostname(),
		Request:  m.GetRequest(),
	})
	if err != nil {
		if errors.Is(err, identity.ErrTokenUsed) {
			if !j.throttle.Delay(ctx, address) {
				return nil, errTooManyAttempts
			}
		}
		return nil, err
	}
	return issuedProto(issued), nil
}

// Renew implements clusterv1.JoinServiceServer.
func (j *joinService) Renew(ctx context.Context, m *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error) {
	link, err := linkOf(ctx)
	if err != nil {
		return nil, err
	}
	if len(link.State.PeerCertificates) == 0 {
		return nil, joinStatus(identity.ErrNoCertificate)
	}

	select {
	case j.slots <- struct{}{}:
		defer func() { <-j.slots }()
	default:
		return nil, joinStatus(errBusy)
	}

	issued, err := j.members.Renew(ctx, link.State.PeerCertificates[0], m.GetRequest())
	if err != nil {
		j.log.Warn("certificate renewal failed", "ip", addressOf(ctx).String(), "error", err)
		return nil, joinStatus(err)
	}

	j.nodes.Renewed(ctx, issued.NodeID, issued.Expires)
	return &clusterv1.RenewResponse{Issued: issuedProto(issued)}, nil
}

func issuedProto(i *identity.Issued) *clusterv1.Issued {
	return &clusterv1.Issued{Certificate: i.Certificate, Authority: i.Authority, LifeMs: uint64(i.Life.Milliseconds())}
}

// joinErrors maps errors to gRPC codes and to the HTTP status shown in the audit log.
var joinErrors = []struct {
	err  error
	code codes.Code
	http int
}{
	{identity.ErrTokenUnknown, codes.Unauthenticated, 401},
	{identity.ErrTokenExpired, codes.Unauthenticated, 401},
	{identity.ErrTokenUsed, codes.Unauthenticated, 401},
	{identity.ErrNoCertificate, codes.Unauthenticated, 401},
	{identity.ErrExpired, codes.Unauthenticated, 401},
	{identity.ErrReplaced, codes.Unauthenticated, 401},
	{identity.ErrRevoked, codes.PermissionDenied, 403},
	{identity.ErrOtherNode, codes.PermissionDenied, 403},
	{identity.ErrJoined, codes.PermissionDenied, 403},
	{identity.ErrRequest, codes.InvalidArgument, 400},
	{identity.ErrTooSoon, codes.ResourceExhausted, 429},
	{errBusy, codes.ResourceExhausted, 429},
	{errTooManyAttempts, codes.ResourceExhausted, 429},
	{errConnected, codes.AlreadyExists, 409},
}

// joinStatus converts an error to the gRPC status for the node. Unexpected errors are not disclosed.
func joinStatus(err error) error {
	for _, o := range joinErrors {
		if errors.Is(err, o.err) {
			return status.Error(o.code, err.Error())
		}
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Unavailable, "the control plane is temporarily unable to handle the request")
}

func auditStatus(err error) int {
	for _, o := range joinErrors {
		if errors.Is(err, o.err) {
			return o.http
		}
	}
	return 500
}

func addressOf(ctx context.Context) netip.Addr {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return netip.Addr{}
	}
	host, _, err := net.SplitHostPort(p.Addr.String())
	if err != nil {
		return netip.Addr{}
	}
	address, _ := netip.ParseAddr(host)
	return address.Unmap().WithZone("")
}
