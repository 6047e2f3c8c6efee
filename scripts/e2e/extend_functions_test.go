package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// addPreFunction adds a pre-function plugin to a route and returns its ID.
func addPreFunction(c *cluster, route string, config object) string {
	c.t.Helper()
	return c.must("POST", "/routes/"+route+"/plugins", object{"name": "pre-function", "config": config}, 201).text("id")
}

// Lua functions can send responses and keep state across requests. They are subject to resource limits,
// and the Admin API validates them.
func TestLuaFunctions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	for _, name := range []string{"exit", "count", "loop", "memory", "edit", "body"} {
		c.addService(name, up.URL, "/"+name)
	}
	refused := c.must("POST", "/plugins", object{"name": "pre-function", "config": object{"access": []string{"syntax error here"}}}, 400)
	if got := refused.text("message"); !strings.Contains(got, `'=' expected near 'error'`) {
		t.Errorf("refused with %q", got)
	}

	addPreFunction(c, "exit", object{"access": []string{"kong.response.exit(418, {who = kong.request.get_header('X-Who')}, {['X-Lua'] = 'yes'})"}})
	n.awaitResponse("/exit", 418, `{"who":"joe"}`, headers{"X-Who", "joe"})

	addPreFunction(c, "count", object{"access": []string{"local n = 0 return function() n = n + 1 kong.response.exit(200, 'call ' .. n) end"}})
	n.awaitResponse("/count", 200, "call ")
	for range 5 {
		n.get("/count")
	}
	if got := string(n.get("/count").body); got == "call 1" {
		t.Errorf("a function forgets its upvalues: %s", got)
	}

	addPreFunction(c, "loop", object{"access": []string{"while true do pcall(function() while true do end end) end"}})
	n.awaitResponse("/loop", 500, "An unexpected error occurred")
	addPreFunction(c, "memory", object{"access": []string{"local t = {} while true do t[#t + 1] = ('x'):rep(100000) end"}})
	n.awaitResponse("/memory", 500, "An unexpected error occurred")
	n.awaitResponse("/count", 200, "call ") // other functions keep working
	n.awaitOutput("exceeded the Lua VM's memory limit")
	if out := n.proc.Output(); !strings.Contains(out, "exceeded its instruction limit") || !strings.Contains(out, "exceeded the Lua VM's memory limit") {
		t.Error("the log does not say why functions were stopped")
	}

	addPreFunction(c, "edit", object{
		"access":        []string{"kong.service.request.set_header('X-Added', 'by-lua') kong.service.request.set_query({a = 'b c'})"},
		"header_filter": []string{"kong.response.set_header('X-Out', kong.response.get_status())"},
		"log":           []string{"kong.log.err('seen ', kong.response.get_status())"},
	})
	n.awaitHeader("/edit", "X-Out", "200")
	if got := string(n.get("/edit").body); !strings.Contains(got, "by-lua") || !strings.Contains(got, "a=b%20c") {
		t.Errorf("the upstream got %s", got)
	}
	eventually(t, waitTimeout, func() error {
		if !strings.Contains(n.proc.Output(), "seen 200") {
			return errors.New("what a function logs is not in the log")
		}
		return nil
	}, n.program)

	addPreFunction(c, "body", object{
		"body_filter": []string{"local b = kong.response.get_raw_body() if b then kong.response.set_raw_body('<' .. #b .. '>') end"},
	})
	n.awaitResponse("/body", 200, "<")

	// A function can reject a handshake. A client that resumes an earlier session is still accepted.
	if got := n.commonName("bad.test"); strings.Contains(got, "remote error") {
		t.Errorf("before the function: %s", got)
	}
	c.must("POST", "/plugins", object{"name": "pre-function", "config": object{"certificate": []string{
		"if ngx.var.ssl_server_name == 'bad.test' and kong.client.get_ip() == '127.0.0.1' then error('not for you') end",
	}}}, 201)
	eventually(t, waitTimeout, func() error {
		if got := n.commonName("bad.test"); !strings.Contains(got, "internal error") {
			return fmt.Errorf("bad.test: %s", got)
		}
		return nil
	}, n.program)
	if got := n.commonName("good.test"); strings.Contains(got, "remote error") {
		t.Errorf("good.test: %s", got)
	}
	n.awaitOutput("not for you")
	n.awaitResponse("/count", 200, "call ")
}

// Functions can read the upstream's body before the response is sent.
func TestLuaFunctionsWithBufferedResponses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]

	big := strings.Repeat("0123456789abcdef", 17<<16)
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/big":
			_, _ = io.WriteString(w, big)
		case "/short":
			w.Header().Set("Content-Length", "10")
			_, _ = io.WriteString(w, "abc")
			panic(http.ErrAbortHandler)
		case "/none":
			w.WriteHeader(http.StatusNoContent)
		default:
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"n":`)
			_ = http.NewResponseController(w).Flush()
			_, _ = io.WriteString(w, `41}`)
		}
	}))
	t.Cleanup(up.Close)
	for _, name := range []string{"buffered", "streamed"} {
		c.addService(name, up.URL, "/"+name)
	}

	inspectBody := "local ok, b = pcall(kong.service.response.get_raw_body) kong.response.set_header('X-Body', ok and #b or b:match('only available'))"
	addPreFunction(c, "streamed", object{"header_filter": []string{inspectBody}})
	addPreFunction(c, "buffered", object{
		"access": []string{"kong.service.request.enable_buffering()"},
		"header_filter": []string{
			inspectBody,
			"local b = kong.response.get_status() == 200 and kong.request.get_path() == '/buffered' and kong.service.response.get_body() or {} kong.response.set_header('X-N', (b.n or 0) + 1)",
		},
	})
	n.awaitHeader("/buffered", "X-Body", "0") // awaitHeader sends HEAD requests, so the body length is 0
	n.awaitHeader("/streamed", "X-Body", "only available")

	if r := n.get("/buffered"); string(r.body) != `{"n":41}` ||
		r.header.Get("X-Body") != "8" || r.header.Get("X-N") != "42" || r.header.Get("Content-Length") != "8" {
		t.Errorf("buffered: %v %s", r.header, r.body)
	}
	if r := n.get("/buffered/big"); string(r.body) != big || !strings.Contains(r.header.Get("X-Body"), "only available") {
		t.Errorf("too long to be buffered: %v, %d bytes", r.header, len(r.body))
	}
	if r := n.try("GET", "/buffered/none", nil); r.status != 204 || r.header.Get("X-Body") != "0" {
		t.Errorf("without body: %d %v", r.status, r.header)
	}
	if r := n.try("GET", "/buffered/short", nil); r.status != 502 || !strings.Contains(string(r.body), "invalid response was received") {
		t.Errorf("cut short: %d %s", r.status, r.body)
	}
}

// Secrets are resolved from environment variables, files and a vault entity, and can be rotated and
// removed.
func TestVaultSecrets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, content string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("token", "first\n")

	c := newCluster(t, 0)
	n := c.newNode("--vault_file_path", dir, "--vault_env_prefix", "E2E_")
	n.env = append(n.env, "E2E_SECRET=from-env", "MINE_SECRET=from-mine")
	n.start()
	n.awaitReady()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	lua := func(reference string) string {
		return addPreFunction(c, "one", object{
			"access": []string{"local v, err = kong.vault.get('" + reference + "') kong.response.exit(200, 'got ' .. tostring(v or err))"},
		})
	}

	for _, step := range [][2]string{
		{"{vault://env/secret}", "got from-env"}, {"{vault://file/token?ttl=1}", "got first"}, {"{vault://env/none}", "got no value found"},
	} {
		id := lua(step[0])
		n.awaitResponse("/one", 200, step[1])
		c.must("DELETE", "/plugins/"+id, nil, 204)
	}

	c.must("POST", "/vaults", object{"name": "env", "prefix": "mine", "config": object{"prefix": "MINE_"}}, 201)
	id := lua("{vault://mine/secret}")
	n.awaitResponse("/one", 200, "got from-mine")
	c.must("DELETE", "/plugins/"+id, nil, 204)

	// The Redis password accepts vault references, so a malformed reference is rejected.
	bad := c.must("POST", "/plugins", object{"name": "rate-limiting", "config": object{
		"minute": 5,
		"policy": "redis",
		"redis":  object{"host": "127.0.0.1", "password": "{vault://}"},
	}}, 400)
	if got := bad.text("message"); !strings.Contains(got, "reference url is missing host") {
		t.Errorf("refused with %q", got)
	}

	// A certificate whose key is in a file is served, rotated, and retained when the file is removed.
	cert, key := selfSignedPEMPair(t, "first.test")
	write("tls.crt", cert)
	write("tls.key", key)
	created := c.must("POST", "/certificates", object{
		"cert": "{vault://file/tls.crt?ttl=1&resurrect_ttl=1}", "key": "{vault://file/tls.key?ttl=1&resurrect_ttl=1}", "snis": []string{"a.test"},
	}, 201)
	if got := created.text("key"); !strings.HasPrefix(got, "{vault://") {
		t.Errorf("the Admin API shows %q", got)
	}

	served := func(want string) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			if got := n.commonName("a.test"); got != want {
				return fmt.Errorf("the certificate of %q, want %q", got, want)
			}
			return nil
		}, n.program)
	}
	served("first.test")

	cert, key = selfSignedPEMPair(t, "second.test")
	write("tls.crt", cert)
	write("tls.key", key)
	served("second.test")

	for _, name := range []string{"tls.crt", "tls.key"} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, waitTimeout, func() error {
		if got := n.commonName("a.test"); got == "second.test" {
			return errors.New("a certificate without its secret is served for longer than resurrect_ttl")
		}
		return nil
	}, n.program)
	n.awaitResponse("/one", 200, "") // other routes keep working

	// No secret is written to either plane's disk.
	for _, prefix := range []string{n.prefix, c.prefix} {
		err := filepath.WalkDir(prefix, func(path string, d os.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || strings.HasSuffix(path, "node_id") {
				return err
			}
			b, err := os.ReadFile(path)
			if err == nil && (strings.Contains(string(b), "from-env") || strings.Contains(string(b), "from-mine")) {
				t.Errorf("%s holds a secret", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
