// Package controldial picks one of several control planes and opens a gRPC connection to it. It
// owns the order of attempts and the health checks that detect a dead control plane. It does not
// know what is sent over the connection.
//
// Attempts are staggered as in Happy Eyeballs (RFC 8305), and one succeeds only when the gRPC
// health service responds: a frozen process still accepts TCP connections.
package controldial

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	// stagger is the delay between the starts of two connection attempts.
	stagger = 400 * time.Millisecond
	// fallbackWait is how long Dial keeps looking for a serving control plane after one has responded
	// that it is not serving.
	fallbackWait = time.Second
	// connectTimeout is generous, as handshakes queue up when a whole fleet reconnects.
	connectTimeout = 20 * time.Second
)

// Options configures Dial.
type Options struct {
	// Addresses are host:port, separated by commas, in order of preference. The addresses of one
	// DNS name are tried in random order.
	Addresses string
	// Avoid has the values of Conn.Address to try last, usually the one that just failed.
	Avoid []string
	// TLS returns the configuration for a host of Addresses.
	TLS func(host string) *tls.Config
	// JoinedName, if set, replaces the SNI of a joined node.
	JoinedName string
	// Proxy opens a tunnel, and leaves DNS to the proxy; nil connects directly.
	Proxy func(ctx context.Context, address string) (net.Conn, error)
	// LookupHost resolves a name; nil means dial.LookupHost.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// GRPC holds additional dial options.
	GRPC []grpc.DialOption
}

// endpoint is one resolved address of an entry of Options.Addresses.
type endpoint struct{ entry, address string }

// attemptResult is the outcome of a DNS lookup, which sets endpoints, or of a connection attempt, which sets
// conn.
type attemptResult struct {
	endpoints []endpoint
	conn      *Conn
	err       error
}

// Dial connects to the first control plane that is serving, or else to any that responds. With a single
// address it does not wait for the connection: the first RPC reports a failure.
func Dial(ctx context.Context, o Options) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	var queue []endpoint
	for _, entry := range clustertls.SplitAddresses(o.Addresses) {
		queue = append(queue, endpoint{entry: entry})
	}
	if len(queue) == 1 {
		var err error
		if queue, err = o.resolve(ctx, queue[0].entry); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		if len(queue) == 1 {
			return o.newConn(queue[0])
		}
	}
	return o.raceEndpoints(ctx, queue)
}

// raceEndpoints tries the queued endpoints with staggered starts. Names are resolved when their turn comes, so
// that a slow lookup delays the next entry no more than a slow handshake does.
func (o *Options) raceEndpoints(ctx context.Context, queue []endpoint) (*Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan attemptResult)
	next := time.NewTicker(stagger)
	defer next.Stop()

	hasAlternatives := len(queue) > 1
	var best *Conn
	var failures []string
	for running := 0; ; {
		if len(queue) > 0 && ctx.Err() == nil {
			preferred := slices.IndexFunc(queue, func(e endpoint) bool { return e.address == "" || !slices.Contains(o.Avoid, e.address) })
			i := max(0, preferred) // if only avoided addresses remain, take the first
			e := queue[i]
			queue = slices.Delete(queue, i, i+1)
			running++
			go func() { results <- o.tryEndpoint(ctx, e) }()
			next.Reset(stagger)
		}
		if running == 0 {
			break
		}

		select {
		case <-next.C:
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				failures = append(failures, r.err.Error())
			case r.conn == nil:
				queue = append(r.endpoints, queue...)
			case best == nil:
				best = r.conn
				giveUp := time.AfterFunc(fallbackWait, cancel)
				defer giveUp.Stop()
			case r.conn.serving && !best.serving:
				_ = best.Close()
				best = r.conn
			default:
				_ = r.conn.Close()
			}
			if best != nil && best.serving {
				cancel()
			}
		}
	}

	if best == nil {
		return nil, status.Errorf(codes.Unavailable, "no control plane is reachable: %s", strings.Join(failures, "; "))
	}
	best.HasAlternatives = hasAlternatives
	return best, nil
}

func (o *Options) tryEndpoint(ctx context.Context, e endpoint) attemptResult {
	if e.address == "" {
		endpoints, err := o.resolve(ctx, e.entry)
		return attemptResult{endpoints: endpoints, err: err}
	}
	conn, err := o.connect(ctx, e)
	return attemptResult{conn: conn, err: err}
}

// connect returns a connection whose health service has responded.
func (o *Options) connect(ctx context.Context, e endpoint) (*Conn, error) {
	conn, err := o.newConn(e)
	if err != nil {
		return nil, err
	}
	if conn.serving, err = conn.checkHealth(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%s: %s", e.address, status.Convert(err).Message())
	}
	return conn, nil
}

func (o *Options) resolve(ctx context.Context, entry string) ([]endpoint, error) {
	if o.Proxy != nil {
		return []endpoint{{entry, entry}}, nil
	}
	host, port, err := net.SplitHostPort(entry)
	if err != nil {
		return nil, err
	}
	lookup := o.LookupHost
	if lookup == nil {
		lookup = dial.LookupHost
	}
	ips, err := lookup(ctx, host)
	endpoints := make([]endpoint, len(ips))
	for i, j := range rand.Perm(len(ips)) {
		endpoints[i] = endpoint{entry, net.JoinHostPort(ips[j], port)}
	}
	return endpoints, err
}
