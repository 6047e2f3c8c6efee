package e2e

import (
	"fmt"
	"testing"
)

// key-auth authenticates consumers by their credentials.
func TestKeyAuth(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	consumer := c.must("POST", "/consumers", form("username", "luka", "custom_id", "l-1"), 201).text("id")
	credential := c.must("POST", "/consumers/luka/key-auth", form("key", "top-secret-key"), 201)
	if credential.text("consumer", "id") != consumer || credential.text("key") != "top-secret-key" {
		t.Errorf("credential: %s", credential.body)
	}
	if created := c.must("POST", "/consumers/luka/key-auth", object{}, 201).text("key"); len(created) < 32 {
		t.Errorf("a key that was made is %q", created)
	}

	plugin := c.must("POST", "/plugins", form("name", "key-auth", "config.key_names", "apikey", "config.key_in_body", "true"), 201).text("id")
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(401) }, n.program)

	missing := n.must("GET", "/one", nil, 401)
	if missing.text("message") != "No API key found in request" || missing.header.Get("WWW-Authenticate") != "Key" {
		t.Errorf("no key: %v %s", missing.header, missing.body)
	}
	if got := n.must("GET", "/one", nil, 401, headers{"apikey", "wrong"}).text("message"); got != "Unauthorized" {
		t.Errorf("wrong key: %q", got)
	}
	if got := n.must("GET", "/one", nil, 401, headers{"apikey", "top-secret-key", "apikey", "other"}).text("message"); got != "Duplicate API key found" {
		t.Errorf("two keys: %q", got)
	}

	for name, r := range map[string]*response{
		"header": n.get("/one", headers{"apikey", "top-secret-key", "X-Consumer-Username", "forged"}),
		"query":  n.get("/one?apikey=top-secret-key", headers{"X-Consumer-Id", "forged"}),
		"body":   n.must("POST", "/one", form("apikey", "top-secret-key"), 200),
	} {
		got := r.echoed(t)
		for header, want := range map[string]string{
			"X-Consumer-Id": consumer, "X-Consumer-Username": "luka", "X-Consumer-Custom-Id": "l-1", "X-Credential-Identifier": credential.text("id"),
		} {
			if values := got.Headers[header]; len(values) != 1 || values[0] != want {
				t.Errorf("key in the %s: upstream got %s: %q, want %q once", name, header, values, want)
			}
		}
	}

	if seen := n.get("/one", headers{"apikey", "top-secret-key"}).echoed(t); len(seen.Headers["Apikey"]) != 0 {
		t.Errorf("the upstream got the key: %v", seen.Headers)
	}
	if seen := n.get("/one?apikey=top-secret-key&z=1").echoed(t); seen.URL != "/?z=1" {
		t.Errorf("the upstream got %s", seen.URL)
	}

	c.must("PATCH", "/plugins/"+plugin, form("config.hide_credentials", "false"), 200)
	eventually(t, waitTimeout, func() error {
		if seen := n.get("/one?apikey=top-secret-key&z=1").echoed(t); seen.URL != "/?apikey=top-secret-key&z=1" {
			return fmt.Errorf("the upstream got %s", seen.URL)
		}
		return nil
	}, n.program)

	anonymous := c.must("POST", "/consumers", form("username", "nobody"), 201).text("id")
	c.must("PATCH", "/plugins/"+plugin, form("config.anonymous", anonymous), 200)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(200) }, n.program)
	if seen := n.get("/one").echoed(t); fmt.Sprint(seen.Headers["X-Anonymous-Consumer"]) != "[true]" ||
		fmt.Sprint(seen.Headers["X-Consumer-Username"]) != "[nobody]" {
		t.Errorf("anonymous: %v", seen.Headers)
	}

	c.must("PATCH", "/plugins/"+plugin, object{"config": object{"anonymous": nil, "run_on_preflight": false}}, 200)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(401) }, n.program)
	n.must("OPTIONS", "/one", nil, 200)

	c.must("DELETE", "/consumers/luka", nil, 204)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil, headers{"apikey", "top-secret-key"}).checkStatus(401) }, n.program)

	c.must("PATCH", "/plugins/"+plugin, form("enabled", "false"), 200)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(200) }, n.program)
}
