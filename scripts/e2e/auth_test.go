package e2e

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
)

// LDAP users authenticate over TLS with a configured CA, and cached credentials keep working while the
// directory is down.
func TestLDAPAuth(t *testing.T) {
	t.Parallel()
	directory := ldaptest.Start(t)
	trusted := filepath.Join(t.TempDir(), "directory.pem")
	if err := os.WriteFile(trusted, directory.Certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 0)
	n := c.addNode("--lua_ssl_trusted_certificate", trusted)
	c.addService("one", newEcho(t, "up").URL, "/one")
	c.must("POST", "/services/one/plugins", form(
		"name", "ldap-auth", "config.ldap_host", "localhost", "config.ldap_port", fmt.Sprint(directory.SecurePort), "config.ldaps", "true",
		"config.base_dn", ldaptest.BaseDN, "config.attribute", "cn", "config.header_type", "basic",
	), 201)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(401) }, n.program)

	login := func(name, password string) headers {
		return headers{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))}
	}
	good, bad := login(ldaptest.User, ldaptest.Password), login(ldaptest.User, "wrong")
	if got := n.get("/one", good).field("headers", "X-Credential-Identifier"); fmt.Sprint(got) != "["+ldaptest.User+"]" {
		t.Errorf("the upstream is told %v", got)
	}
	if got := n.must("GET", "/one", nil, 401, bad).header.Get("WWW-Authenticate"); got != "basic" {
		t.Errorf("the challenge is %q", got)
	}
	directory.Stop()
	n.get("/one", good)
	n.must("GET", "/one", nil, 401, bad)
	if got := n.must("GET", "/one", nil, 500, login("other", "x")).text("message"); got != "An unexpected error occurred" {
		t.Errorf("the directory is away: %q", got)
	}
	n.awaitOutput("connect to the LDAP server")
	directory.Restart()
	n.must("GET", "/one", nil, 401, login("other", "x"))
}

// A signed webhook is accepted, and a modified one is rejected.
func TestStandardWebhooks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.addService("one", newEcho(t, "up").URL, "/one")
	c.must("POST", "/services/one/plugins", form("name", "standard-webhooks", "config.secret_v1", "s3cret"), 201)
	eventually(t, waitTimeout, func() error { return n.try("POST", "/one", "{}").checkStatus(400) }, n.program)

	const body = `{"type":"user.created"}`
	at := strconv.FormatInt(time.Now().Unix(), 10)
	mac := hmac.New(sha256.New, []byte("s3cret"))
	mac.Write([]byte("msg_1." + at + "." + body))
	signed := headers{
		"webhook-id", "msg_1", "webhook-timestamp", at, "webhook-signature", "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)),
	}
	if got := n.must("POST", "/one", body, 200, signed).text("body"); got != body {
		t.Errorf("the upstream gets %q", got)
	}
	if got := n.must("POST", "/one", body+" ", 400, signed).text("message"); got != "Bad request" {
		t.Errorf("a changed webhook: %q", got)
	}
}
