package balancer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// prober runs the active health checks of one version of an upstream.
type prober struct {
	tls      *tls.Config
	services []ServiceTLS // at least one
	limit    int32
	running  atomic.Int32
	ctx      context.Context //nolint:containedctx // the view's lifetime
	stop     context.CancelFunc
}

// hasActiveChecks reports whether an upstream enables active checks.
func hasActiveChecks(u *entity.Upstream) bool {
	c := &u.HealthChecks.Active
	return c.Healthy.Interval > 0 || c.Unhealthy.Interval > 0
}

const defaultConcurrency = 10

func newProber(u *Upstream, o *Options) *prober {
	c := &u.Entity.HealthChecks.Active
	p := &prober{limit: defaultConcurrency, tls: tlsclient.Config(), services: u.services}
	if len(p.services) == 0 {
		p.services = []ServiceTLS{defaultService(u.Entity.Name, o.TrustedRoots)}
	}
	if c.Concurrency > 0 {
		p.limit = int32(min(c.Concurrency, 1<<30))
	}
	if client := cmp.Or(u.Client, o.ClientCertificate); client != nil {
		client.ApplyTo(p.tls)
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// newProbeClient returns an HTTP client for one probe.
func newProbeClient(config *tls.Config) *http.Client {
	t := dial.NewTransport(0)
	t.DisableKeepAlives = true
	t.DisableCompression = true
	t.MaxResponseHeaderBytes = 64 << 10
	t.TLSClientConfig = config
	client := dial.NewClient(t, 0)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client
}

// tryAcquire reserves a probe slot. It reports false if the concurrency limit is reached.
func (p *prober) tryAcquire() bool {
	if p.running.Add(1) > p.limit {
		p.running.Add(-1)
		return false
	}
	return true
}

func (p *prober) release() { p.running.Add(-1) }

// probeNetwork performs a probe. Tests replace it.
var probeNetwork = func(ctx context.Context, p *prober, u *Upstream, s *addressState) (int, error) {
	return p.probe(ctx, u, s)
}

// check runs one probe and records its outcome.
func (p *prober) check(ctx context.Context, u *Upstream, s *addressState) {
	c := &u.Entity.HealthChecks.Active
	limit := secondsToDuration(c.Timeout)
	if limit <= 0 {
		limit = time.Second
	}
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)() //nolint:contextcheck // the view may end before the check

	code, err := probeNetwork(within, p, u, s)
	if ctx.Err() != nil || p.ctx.Err() != nil || dial.IsShortage(err) {
		return
	}

	outcome := Responded
	switch {
	case err == nil:
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		outcome = TimedOut
	default:
		outcome = Failed
	}

	if err != nil {
		host, _ := SplitTarget(s.key.target)
		u.group.b.o.Resolver.Refresh(host)
	}
	if err != nil && u.group.b.log.IsDebug() {
		u.group.b.log.Debug("health check failed", "upstream", u.Entity.Name, "target", s.key.target, "address", s.address, "error", err)
	}

	s.health.setProbeError(err)
	if s.health.record(u, s, outcome, code, &c.Healthy, &c.Unhealthy, byChecks) {
		u.onHealthChange(s)
	}
}

// probe sends one probe and returns its status. A successful TCP connection and a serving gRPC service
// give statusPassed.
func (p *prober) probe(ctx context.Context, u *Upstream, s *addressState) (code int, err error) {
	c := &u.Entity.HealthChecks.Active
	switch c.Type {
	case "tcp":
		nc, err := dial.TCP(ctx, s.address)
		if err != nil {
			return 0, err
		}
		return statusPassed, nc.Close()
	case "grpc", "grpcs":
		return p.probeGRPC(ctx, c, u, s)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Type+"://"+s.address+c.HTTPPath, nil)
	if err != nil {
		return 0, fmt.Errorf("create health check: %w", err)
	}
	req.Header.Set("User-Agent", "") // as in Kong, probes carry only the configured headers
	for name, values := range c.Headers {
		req.Header[http.CanonicalHeaderKey(name)] = slices.Clone(values)
	}
	req.Host = u.probeHostHeader(s)
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}

	var config *tls.Config
	if c.Type == "https" {
		config = p.config(c, u.probeServerName(s))
	}
	resp, err := newProbeClient(config).Do(req)
	if err != nil {
		return 0, err
	}
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10)
	return resp.StatusCode, resp.Body.Close()
}

// probeGRPC calls grpc.health.v1.Health/Check. The service name is http_path without its leading slash.
func (p *prober) probeGRPC(ctx context.Context, c *entity.ActiveCheck, u *Upstream, s *addressState) (int, error) {
	transport := insecure.NewCredentials()
	if c.Type == "grpcs" {
		config := p.config(c, u.probeServerName(s))
		name := config.ServerName
		config.ServerName = "" // gRPC refuses one that differs from the authority
		transport = namedCredentials{credentials.NewTLS(config), name}
	}

	var shortage atomic.Pointer[error] // gRPC keeps only the text of a dial error
	connect := func(ctx context.Context, address string) (net.Conn, error) {
		nc, err := dial.TCP(ctx, address)
		if dial.IsShortage(err) {
			shortage.Store(&err)
		}
		return nc, err
	}

	conn, err := grpc.NewClient( //nolint:forbidigo // uses package dial
		"passthrough:///"+s.address, grpc.WithTransportCredentials(transport), grpc.WithNoProxy(), grpc.WithDisableServiceConfig(),
		grpc.WithAuthority(u.probeHostHeader(s)), grpc.WithContextDialer(connect),
	)
	if err != nil {
		return 0, fmt.Errorf("create health check: %w", err)
	}
	defer func() { _ = conn.Close() }()

	for name, values := range c.Headers {
		for _, v := range values {
			ctx = metadata.AppendToOutgoingContext(ctx, name, v)
		}
	}
	request := &healthv1.HealthCheckRequest{}
	if len(c.HTTPPath) > 1 {
		request.Service = c.HTTPPath[1:]
	}

	response, err := healthv1.NewHealthClient(conn).Check(ctx, request)
	switch {
	case err != nil && shortage.Load() != nil:
		return 0, *shortage.Load()
	case status.Code(err) == codes.DeadlineExceeded:
		return 0, context.DeadlineExceeded
	case status.Code(err) == codes.Unavailable:
		return 0, err
	case err != nil: // such as a server without the health service
		return unhealthyStatus(c), nil
	case response.GetStatus() != healthv1.HealthCheckResponse_SERVING:
		return statusNotServing, nil
	}
	return statusPassed, nil
}

// namedCredentials sends serverName as the SNI, which gRPC otherwise takes from the authority.
type namedCredentials struct {
	credentials.TransportCredentials
	serverName string
}

// ClientHandshake implements credentials.TransportCredentials.
func (c namedCredentials) ClientHandshake(ctx context.Context, _ string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c.TransportCredentials.ClientHandshake(ctx, c.serverName, conn)
}

// The statuses of probes that have no HTTP status. They count whatever a check's http_statuses are.
const (
	statusPassed     = -1
	statusNotServing = -2
)

func unhealthyStatus(c *entity.ActiveCheck) int {
	if len(c.Unhealthy.HTTPStatuses) > 0 {
		return c.Unhealthy.HTTPStatuses[0]
	}
	return 0
}

// probeServerName returns the name that requests call a target by.
func (u *Upstream) probeServerName(s *addressState) string {
	if u.Entity.HostHeader == "" {
		return u.targetHostName(s)
	}
	name, _ := SplitTarget(u.Entity.HostHeader)
	return name
}

// probeHostHeader returns the Host header of probes: the upstream's host_header, or else the target's
// name.
func (u *Upstream) probeHostHeader(s *addressState) string {
	if u.Entity.HostHeader != "" {
		return u.Entity.HostHeader
	}
	return u.targetHostName(s)
}

func (u *Upstream) targetHostName(s *addressState) string {
	for _, a := range u.current.Load().all {
		if a.state == s {
			return a.host
		}
	}
	host, _ := SplitTarget(s.key.target)
	return host
}
