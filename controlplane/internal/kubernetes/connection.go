package kubernetes

import (
	"context"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

const (
	probeInterval = 2 * time.Second
	probeTimeout  = 5 * time.Second
	// steadyAfter is how long probes must agree. It exceeds probeInterval plus probeTimeout, so when an outage
	// begins or ends for all control planes, none is steadily down while another is steadily up.
	steadyAfter = 10 * time.Second
)

// connection tells whether the API server responds. Watches cannot, because a hung one looks like an idle one.
type connection struct{ steadilyUp, steadilyDown atomic.Bool }

// monitor calls probe until ctx is done.
func (c *connection) monitor(ctx context.Context, probe func(context.Context) error) {
	var wasUp bool
	for since := time.Now(); ctx.Err() == nil; sleep(ctx, probeInterval) {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout)
		up := probe(attempt) == nil
		cancel()
		if up != wasUp {
			wasUp = up
			since = time.Now()
		}
		steady := time.Since(since) >= steadyAfter
		c.steadilyUp.Store(steady && up)
		c.steadilyDown.Store(steady && !up)
	}
}

// probe makes a small request that needs valid credentials, and that every role of the controller allows.
func (c *Controller) probe(ctx context.Context) error {
	_, err := c.clients.reads.Resource(kinds.IngressClass.Resource).List(ctx, metav1.ListOptions{Limit: 1})
	return err
}

// HasAPIServer reports whether the controller has read the cluster, and has reached it for a while.
func (c *Controller) HasAPIServer() bool { return c.connection.steadilyUp.Load() && c.allListed() }

// LostAPIServer reports whether the controller has not reached the cluster for a while.
func (c *Controller) LostAPIServer() bool { return c.connection.steadilyDown.Load() }
