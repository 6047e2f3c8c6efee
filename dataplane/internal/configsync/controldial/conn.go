package controldial

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// Conn is a connection to one control plane.
type Conn struct {
	*grpc.ClientConn
	// Address is the ip:port that was dialed, or host:port through a proxy.
	Address string
	// HasAlternatives reports whether Dial had other addresses to choose from.
	HasAlternatives bool

	o       Options
	serving bool // the control plane reported SERVING when it was dialed
	socket  atomic.Pointer[socket]
	watched atomic.Bool // WatchSilence runs
}

// socket records when bytes arrive, so that a large message on a slow link counts as liveness.
type socket struct {
	net.Conn
	received atomic.Bool
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 {
		s.received.Store(true)
	}
	return n, err
}

func (o *Options) newConn(e endpoint) (*Conn, error) {
	c := &Conn{Address: e.address, o: *o}
	host, _, _ := net.SplitHostPort(e.entry)
	config := o.TLS(host)
	if o.JoinedName != "" {
		config = config.Clone()
		config.ServerName = o.JoinedName
		config.NextProtos = append([]string{clustertls.JoinedProtocol}, config.NextProtos...)
	}
	var err error
	c.ClientConn, err = grpc.NewClient("passthrough:///control-plane", append([]grpc.DialOption{ //nolint:forbidigo // uses package dial
		grpc.WithContextDialer(c.dial), grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithDisableServiceConfig(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}),
	}, o.GRPC...)...)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", e.entry, err)
	}
	return c, nil
}

func (c *Conn) dial(ctx context.Context, _ string) (raw net.Conn, err error) {
	if c.o.Proxy != nil {
		raw, err = c.o.Proxy(ctx, c.Address)
	} else {
		raw, err = dial.TCP(ctx, c.Address)
	}
	if err != nil {
		return nil, err
	}
	s := &socket{Conn: raw}
	c.socket.Store(s)
	return s, nil
}

// checkHealth calls the health service.
func (c *Conn) checkHealth(ctx context.Context) (serving bool, err error) {
	response, err := healthpb.NewHealthClient(c).Check(ctx, &healthpb.HealthCheckRequest{})
	return response.GetStatus() == healthpb.HealthCheckResponse_SERVING, err
}
