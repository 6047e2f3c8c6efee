package redis

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/sluice-gateway/sluice/shared/retry"
)

const (
	maxRerouteWait = 2 * time.Second
	// migrationWait is short because resharding moves many slots in a row, and each wait delays the
	// master's other keys.
	migrationWait = 40 * time.Millisecond
)

var rerouteBackoff = retry.Backoff{First: 10 * time.Millisecond, Max: 100 * time.Millisecond}

// emptyScript has no effect, but a Cluster routes it by its keys like any other script.
var emptyScript = NewScript("return {}")

// reroute repeats the calls that a Cluster declined, until they run or the wait is over. Even in a planned
// failover, a node replies CLUSTERDOWN from when it hears that a master has stepped down until it hears
// of the successor. A wait that runs out means an outage, during which calls only follow redirects.
func (c *Client) reroute(ctx context.Context, wait time.Duration, s *Script, calls []*Call) {
	calls = failedWith(isDeclined, calls)
	if len(calls) == 0 {
		return
	}
	if c.outage.Err() != nil {
		s.runPipeline(ctx, c, true, failedWith(isRedirect, calls))
		return
	}
	waiting, cancel := context.WithTimeout(ctx, min(wait, maxRerouteWait))
	defer cancel()
	start := time.Now()
	for attempt := 0; ; attempt++ {
		s.runPipeline(ctx, c, true, calls)
		calls = failedWith(isDeclined, calls)
		if time.Since(start) > migrationWait {
			calls = failedWith(lacksMaster, calls)
		}
		if len(calls) == 0 {
			return
		}
		if !retry.Sleep(waiting, rerouteBackoff.Delay(attempt)) {
			c.beginOutage(calls[0]) //nolint:contextcheck // the probes outlive the call
			return
		}
	}
}

// beginOutage stops calls from waiting until the Cluster serves the keys of a declined call again. Other
// keys prove nothing, because only some slots may be down.
func (c *Client) beginOutage(declined *Call) {
	keys := slices.Clone(declined.Args[:declined.Keys])
	c.outage.Trip(declined.Err, func(ctx context.Context) error {
		err := c.Process(ctx, emptyScript.newCommand(ctx, true, &Call{Args: keys, Keys: len(keys)}))
		if lacksMaster(err) || isServerUnavailable(err) {
			return err
		}
		return nil
	})
}

func failedWith(matches func(error) bool, calls []*Call) []*Call {
	var failed []*Call
	for _, call := range calls {
		if call.Err != nil && matches(call.Err) {
			failed = append(failed, call)
		}
	}
	return failed
}

// isDeclined reports whether a Cluster node did not run a command because of where its slot is.
func isDeclined(err error) bool {
	return isRedirect(err) || redis.IsTryAgainError(err) || redis.IsClusterDownError(err)
}

// lacksMaster reports whether a command found no master for its slot. While the nodes disagree, the last
// redirect may lead to another MOVED.
func lacksMaster(err error) bool {
	_, moved := redis.IsMovedError(err)
	return moved || redis.IsClusterDownError(err)
}

func isRedirect(err error) bool {
	_, moved := redis.IsMovedError(err)
	_, ask := redis.IsAskError(err)
	return moved || ask
}
