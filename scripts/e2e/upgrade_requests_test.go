package e2e

import (
	"fmt"
	"net/url"
	"testing"
	"time"
)

func TestUpgradeFromReleaseFindsRequestsByTime(t *testing.T) {
	release := releaseBinaries(t)
	c := newCluster(t, 1)
	c.dir = release
	c.addNode()
	c.must("POST", "/routes", object{"paths": []string{"/"}}, 201)
	c.must("POST", "/plugins", object{"name": "htpasswd-auth", "config": object{"htpasswd": "ann:{PLAIN}pw"}}, 201)
	c.must("POST", "/plugins", object{"name": "request-termination", "config": object{"status_code": 403}}, 201, waitForAll)

	send := func(path string) {
		for _, n := range c.nodes {
			n.must("GET", path, nil, 403, headers{"Authorization", "Basic YW5uOnB3"})
			time.Sleep(2 * time.Millisecond) // requests are ordered by their millisecond
		}
	}
	send("/early")
	until := url.QueryEscape(time.Now().Format(time.RFC3339Nano))
	time.Sleep(2 * time.Millisecond)
	for range 3 {
		send("/late")
	}

	awaitEqual(t, "the requests up to a time", "/early ann;/early ann;", func() any {
		found := ""
		for _, r := range c.get("/debug/requests?limit=2&until=" + until).list("data") {
			found += fmt.Sprint(r["path"], " ", r["caller"], ";")
		}
		return found
	})
}
