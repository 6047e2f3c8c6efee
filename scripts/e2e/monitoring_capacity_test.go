package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestReachedCapacityIsAProblem(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addNode("--metrics_max_series=10")
	c.must("POST", "/plugins", object{"name": "prometheus", "config": object{"latency_metrics": true}}, 201)
	c.must("POST", "/plugins", object{"name": "request-termination", "config": object{"status_code": 200}}, 201)
	c.must("POST", "/routes", object{"paths": []string{"/a"}}, 201, waitForAll)
	n.awaitRoute("/a")

	eventually(t, 15*time.Second+waitTimeout, func() error { // the node looks every 15 s
		if got := string(c.get("/clustering/problems").body); !strings.Contains(got, "Raise metrics_max_series") {
			return fmt.Errorf("the problems do not name the setting: %s", got)
		}
		return nil
	}, n.program)
}
