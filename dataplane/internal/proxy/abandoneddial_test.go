package proxy_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A target that drops packets gets the blame and becomes unhealthy, although the client gives up first.
func TestAbandonedDialCountsForHealth(t *testing.T) {
	dialing := make(chan struct{}, 1)
	network, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	up := transport.New(transport.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		dialing <- struct{}{}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-network.Done():
			return nil, context.DeadlineExceeded
		}
	}})
	defer func() { _ = up.Close() }()
	g := recordingGateway{recent: requestlog.New(100)}
	g.gateway = newGateway(t, func(o *proxy.Options) {
		o.Recent = g.recent
		o.Transport = up
	})
	checks := schema.Object{"healthchecks": schema.Object{"passive": schema.Object{"unhealthy": schema.Object{"timeouts": 1}}}}
	g.serveBalanced(schema.Object{"connect_timeout": 60000}, checks, []string{"127.0.0.1:1"})

	client := g.dialAndSend("GET / HTTP/1.1\r\nHost: h\r\n\r\n", testkit.Timeout)
	<-dialing
	time.Sleep(300 * time.Millisecond)
	_ = client.Close()
	g.expect(requestlog.Query{Outcome: requestlog.Aborted}, "499 aborted upstream | no connection to the upstream was made before the client disconnected")
	upstream, _ := g.plans.Current().UpstreamByID(upstreamID)
	if got := upstream.Health().Health; got != balancer.Healthy {
		t.Errorf("the upstream is %s before the dial has failed, want it healthy", got)
	}

	timeOut()
	testkit.WaitFor(t, "the target to be unhealthy", func() bool { return upstream.Health().Health == balancer.Unhealthy })
}
