package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestNodeWithoutAConfigurationResponds503(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.control.stop()
	n := c.newNode()
	n.start()
	eventually(t, waitTimeout, func() error { return n.try("GET", "/", nil).checkStatus(503) }, n.program)

	c.control.start()
	n.awaitReady()
	n.must("GET", "/", nil, 404)
}

func TestNewNodeIsReadyOnceItHasItsSecrets(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		// failures is how many reads get the status.
		status, failures int32
		// want is the status of the route that needs the secret, when the node is first ready.
		want  int
		waits bool
	}{
		"recovers":   {503, 8, 200, true},
		"stays down": {503, 1000, 503, true},
		"no secret":  {404, 1000, 503, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var reads atomic.Int32
			vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if reads.Add(1) <= test.failures {
					w.WriteHeader(int(test.status))
					return
				}
				_, _ = fmt.Fprint(w, `{"data":{"secret":"the-secret-of-all-sessions-of-this-test"}}`)
			}))
			defer vault.Close()

			c := newCluster(t, 0)
			upstream := newEcho(t, "up").URL
			c.addService("plain", upstream, "/plain")
			c.addService("secret", upstream, "/secret")
			c.must("PUT", "/vaults/team", object{
				"name":   "hcv",
				"config": object{"host": "127.0.0.1", "port": vault.Listener.Addr().(*net.TCPAddr).Port, "token": "t"},
			}, 200)
			c.must("POST", "/services/secret/plugins", object{"name": "session", "config": object{"secret": "{vault://team/api/secret}"}}, 201)

			n := c.newNode()
			n.copyPrefixTemplate()
			n.start()

			waited := false
			eventually(t, waitTimeout, func() error {
				r := n.status.try("GET", "/status/ready", nil)
				err := r.checkStatus(200)
				waited = waited || err != nil && strings.Contains(err.Error(), "waiting for secrets")
				return err
			}, n.program)

			n.must("GET", "/secret", nil, test.want)
			n.get("/plain")
			if waited != test.waits {
				t.Errorf("the node waited for secrets: %t, want %t", waited, test.waits)
			}
		})
	}
}

// A data plane that never had a configuration waits for one without exiting.
func TestNodeWithoutControlPlane(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.newNode()
	c.control.stop()
	n.start()
	eventually(t, waitTimeout, func() error { return n.status.try("GET", "/status/ready", nil).checkStatus(503) }, n.program)
	n.status.get("/status")
	c.control.start()
	n.awaitReady()
	up := newEcho(t, "up")
	c.awaitAdminAPI()
	c.addService("one", up.URL, "/one")
}
