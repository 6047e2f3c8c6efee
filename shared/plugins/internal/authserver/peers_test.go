package authserver_test

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// startPeer runs a program with $ADDRESS and $FILE replaced in its arguments, and returns its URL.
func startPeer(t *testing.T, program, fileName, content, arguments string) string {
	binary := testkit.Program(t, program)
	file := filepath.Join(t.TempDir(), fileName)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	address := testkit.FreeAddress(t).String()
	cmd := exec.CommandContext(t.Context(), binary, strings.Fields(strings.NewReplacer("$ADDRESS", address, "$FILE", file).Replace(arguments))...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	testkit.Eventually(t, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return fmt.Errorf("%s did not start: %w", program, err)
		}
		return conn.Close()
	})
	return "http://" + address
}

func TestOAuth2Proxy(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()

	// The password is "password". The OAuth provider is never called.
	server := startPeer(t, "oauth2-proxy", "htpasswd", "alice:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n", `--http-address=$ADDRESS --htpasswd-file=$FILE
		--provider=oidc --skip-oidc-discovery --oidc-issuer-url=http://$ADDRESS --login-url=http://$ADDRESS/login --redeem-url=http://$ADDRESS/token
		--oidc-jwks-url=http://$ADDRESS/keys --client-id=a --client-secret=b --cookie-secret=0123456789abcdef --email-domain=*
		--reverse-proxy --set-xauthrequest --skip-auth-route=^/public/ --upstream=static://202`)

	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	signedIn, err := client.PostForm(server+"/oauth2/sign_in", url.Values{"username": {"alice"}, "password": {"password"}})
	if err != nil || len(signedIn.Cookies()) == 0 {
		t.Fatalf("sign in: %v, %v", signedIn, err)
	}
	session, _, _ := strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")

	p := build(t, server+"/oauth2/auth", `,"signin_url":"/oauth2/start?rd=$escaped_request_uri","upstream_headers":["X-Auth-Request-User","Authorization"]`)
	for _, c := range []struct {
		header [2]string
		user   string
	}{
		{[2]string{"Cookie", session}, "alice"},
		{[2]string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:password"))}, "alice"},
		{[2]string{"Cookie", "_oauth2_proxy=invalid"}, ""},
		{[2]string{"X-Auth-Request-User", "alice"}, ""},
		{[2]string{"X-Forwarded-Uri", "/public/a"}, ""},
	} {
		r := p.Do(pdktest.Request{Path: "/app", Header: [][2]string{c.header}})
		if r.Upstream.Get("X-Auth-Request-User") != c.user || c.user == "" && (r.Called || r.Get("Location") != "/oauth2/start?rd=%2Fapp") {
			t.Errorf("%s: got %d %v, upstream %v", c.header[0], r.Status, r.Header, r.Upstream)
		}
	}
}

func TestOPA(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()

	server := startPeer(t, "opa", "policy.rego", `package app
allow if {
	input.request.http.method == "GET"
	input.request.http.headers["x-team"] == "blue"
	input.request.http.querystring.page == ["1"]
}
default strict := false
decision := {"allow": true, "headers": {"X-User": "alice"}} if allow
else := {"allow": false, "status": 401, "message": "Sign in"}
`, "run --server --skip-version-check --addr=$ADDRESS $FILE")

	for _, c := range []struct {
		rule, team string
		status     int
		user       string
	}{
		{"allow", "blue", 200, ""},
		{"allow", "red", 403, ""},
		{"strict", "blue", 403, ""},
		{"misspelled", "blue", 403, ""},
		{"decision", "blue", 200, "alice"},
		{"decision", "red", 401, ""},
	} {
		p := build(t, server+"/v1/data/app/"+c.rule, `,"mode":"opa","upstream_headers":["X-User"]`)
		r := p.Do(pdktest.Request{Path: "/?page=1", Header: [][2]string{{"X-Team", c.team}, {"X-User", "forged"}}})
		if r.Status != c.status || r.Called != (c.status == 200) || r.Upstream.Get("X-User") != c.user {
			t.Errorf("%+v: got %d %s, upstream %v", c, r.Status, r.Body, r.Upstream)
		}
	}
}
