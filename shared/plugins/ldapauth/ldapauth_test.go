package ldapauth_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func authorizationHeader(scheme, name, password string) string {
	return scheme + " " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

// configFor returns a config for a port, with additional JSON members.
func configFor(port int, more string) string {
	if more != "" {
		more = "," + more
	}
	return fmt.Sprintf(`{"ldap_host":"localhost","ldap_port":%d,"base_dn":"%s","attribute":"cn"%s}`, port, ldaptest.BaseDN, more)
}

func TestAccess(t *testing.T) {
	testkit.Integration(t)

	directory := ldaptest.Start(t)
	directory.Add("odd, + \\ one", ldaptest.BaseDN, "odd")
	directory.Add("former", "ou=gone,"+ldaptest.BaseDN, "former")
	good := authorizationHeader("ldap", ldaptest.User, ldaptest.Password)
	view := pdktest.NewView(pdktest.NewEntity(t, entity.Consumers, schema.Object{"username": "guest"}))

	for _, test := range []struct {
		name, config string
		header       [][2]string
		status       int
		challenge    string // expected on failure; "" means the default
	}{
		{"good", ``, [][2]string{{"Authorization", good}}, 200, ""},
		{"scheme in capitals", ``, [][2]string{{"Authorization", authorizationHeader("LDAP", ldaptest.User, ldaptest.Password)}}, 200, ""},
		{
			"scheme of the config", `"header_type":"Basic"`,
			[][2]string{{"Authorization", authorizationHeader("basic", ldaptest.User, ldaptest.Password)}},
			200, "",
		},
		{"another scheme", `"header_type":"Basic","realm":"r"`, [][2]string{{"Authorization", good}}, 401, `Basic realm="r"`},
		{"for the proxy", ``, [][2]string{{"Proxy-Authorization", good}}, 200, ""},
		{"for the proxy first", ``, [][2]string{{"Proxy-Authorization", authorizationHeader("ldap", ldaptest.User, "x")}, {"Authorization", good}}, 200, ""},
		{"wrong password", ``, [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, "x")}}, 401, ""},
		{"long password", ``, [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, strings.Repeat("x", 20000))}}, 401, ""},
		{"no password", ``, [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, "")}}, 401, ""},
		{"no name", ``, [][2]string{{"Authorization", authorizationHeader("ldap", "", ldaptest.Password)}}, 401, ""},
		{"unknown", ``, [][2]string{{"Authorization", authorizationHeader("ldap", "x", ldaptest.Password)}}, 401, ""},
		{"no Base64", ``, [][2]string{{"Authorization", "ldap ***"}}, 401, ""},
		{"nothing", ``, nil, 401, ""},
		{"name with all that names need escaped", ``, [][2]string{{"Authorization", authorizationHeader("ldap", "odd, + \\ one", "odd")}}, 200, ""},
		{"name that leads elsewhere", ``, [][2]string{{"Authorization", authorizationHeader("ldap", "former,ou=gone", "former")}}, 401, ""},
		{"StartTLS", `"start_tls":true`, [][2]string{{"Authorization", good}}, 200, ""},
		{"StartTLS, another name", `"start_tls":true,"ldap_host":"127.0.0.1"`, [][2]string{{"Authorization", good}}, 401, ""},
		{"LDAPS", `"ldaps":true`, [][2]string{{"Authorization", good}}, 200, ""},
		{"LDAPS, another name", `"ldaps":true,"ldap_host":"127.0.0.1"`, [][2]string{{"Authorization", good}}, 401, ""},
		{"LDAPS, another name that nobody looks at", `"ldaps":true,"verify_ldap_host":false,"ldap_host":"127.0.0.1"`, [][2]string{{"Authorization", good}}, 200, ""},
		{"another base", `"base_dn":"ou=none,dc=example,dc=com"`, [][2]string{{"Authorization", good}}, 401, ""},
		{"a base that is none", `"base_dn":"people"`, [][2]string{{"Authorization", good}}, 401, ""},
		{"no limits", `"timeout":null,"keepalive":null,"header_type":null,"cache_ttl":0`, [][2]string{{"Authorization", good}}, 200, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			port := directory.Port
			if strings.Contains(test.config, "ldaps") {
				port = directory.SecurePort
			}
			p := pdktest.Build(t, pdktest.Options{
				Plugin: ldapauth.Plugin, Config: configFor(port, test.config), View: view, Node: pdktest.NewNode(t).WithTrustedRoots(directory.Roots()),
			})

			for range 2 { // the second request uses the cache and pooled connections
				r := p.Do(pdktest.Request{Header: test.header})
				if r.Err != nil || r.Status != test.status {
					t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
				}

				if r.Status == 200 {
					user := r.Upstream.Get("X-Credential-Identifier")
					if user != ldaptest.User && user != "odd, + \\ one" || r.Upstream.Has("X-Consumer-ID") || r.Upstream.Has("X-Anonymous-Consumer") {
						t.Errorf("the upstream is told %v", r.Upstream.Header)
					}
					if r.Exchange.Credential.ID == "" || r.Exchange.Consumer != nil {
						t.Errorf("the exchange has %v and %v", r.Exchange.Credential, r.Exchange.Consumer)
					}
					continue
				}

				want := test.challenge
				if want == "" {
					want = "LDAP"
				}
				if got := r.Get("WWW-Authenticate"); got != want || !strings.Contains(r.Body, `"message":"Unauthorized"`) {
					t.Errorf("challenge %q, body %s", got, r.Body)
				}
			}
		})
	}

	for _, test := range []struct {
		name, config string
		given        string
		hidden       bool
	}{
		{"hidden", ``, good, true},
		{"not hidden", `"hide_credentials":false`, good, false},
		{"anonymous", `"anonymous":"guest"`, authorizationHeader("ldap", ldaptest.User, "x"), true},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: configFor(directory.Port, test.config), View: view})
		r := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", test.given}, {"Proxy-Authorization", "x"}}})
		if r.Status != 200 || r.Upstream.Has("Authorization") == test.hidden || !r.Upstream.Has("Proxy-Authorization") { // it has another scheme
			t.Errorf("%s: %d, the upstream gets %v", test.name, r.Status, r.Upstream.Header)
		}
		if anonymous := r.Upstream.Get("X-Anonymous-Consumer") == "true"; anonymous != (test.name == "anonymous") {
			t.Errorf("%s: the upstream is told %v", test.name, r.Upstream.Header)
		}
	}
}

// Successful and failed logins are cached for cache_ttl, but an unreachable server is retried
// immediately.
func TestCache(t *testing.T) {
	testkit.Integration(t)
	directory := ldaptest.Start(t)
	old := [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, ldaptest.Password)}}
	changed := [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, "new")}}
	cached := pdktest.Build(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: configFor(directory.Port, `"cache_ttl":3600`)})
	uncached := pdktest.Build(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: configFor(directory.Port, `"cache_ttl":0`)})
	expect := func(p *pdktest.Plugin, header [][2]string, status int) {
		t.Helper()
		if r := p.Do(pdktest.Request{Header: header}); r.Status != status {
			t.Errorf("got %d %s, %v, want %d", r.Status, r.Body, r.Err, status)
		}
	}
	for _, p := range []*pdktest.Plugin{cached, uncached} {
		expect(p, old, 200)
		expect(p, changed, 401)
	}
	directory.SetPassword(ldaptest.User, "new")
	expect(cached, old, 200)
	expect(cached, changed, 401)
	expect(uncached, old, 401)
	expect(uncached, changed, 200)

	directory.Stop()
	expect(cached, old, 200)
	expect(uncached, changed, 500)
	directory.Restart()
	expect(uncached, changed, 200)
	// Pooled connections that the server has closed do not cause errors.
	directory.Stop()
	directory.Restart()
	expect(uncached, changed, 200)
}

// startFakeServer starts a fake LDAP server that passes each connection to handle, and returns its
// port.
func startFakeServer(t *testing.T, handle func(c net.Conn)) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { defer func() { _ = c.Close() }(); handle(c) })
		}
	})
	t.Cleanup(func() { _ = l.Close(); all.Wait() })
	return l.Addr().(*net.TCPAddr).Port
}

func TestFaultyLDAPServers(t *testing.T) {
	drain := func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }
	say := func(text string) func(c net.Conn) {
		return func(c net.Conn) {
			_, _ = c.Read(make([]byte, 1000))
			_, _ = c.Write([]byte(text))
			drain(c)
		}
	}
	result := func(code byte) string {
		return "\x30\x0c\x02\x01\x01\x61\x07\x0a\x01" + string(code) + "\x04\x00\x04\x00"
	}

	for _, test := range []struct {
		name, config string
		answer       func(c net.Conn)
		status       int
	}{
		{"says nothing", ``, drain, 500},
		{"says nothing, LDAPS", `"ldaps":true`, drain, 401},
		{"says nothing, StartTLS", `"start_tls":true`, drain, 500},
		{"has no TLS, StartTLS", `"start_tls":true`, say(strings.Replace(result(2), "\x61", "\x78", 1)), 500},
		{"hangs up", ``, func(net.Conn) {}, 500},
		{"speaks something else", ``, say("HTTP/1.1 400 Bad Request\r\n\r\n"), 500},
		{"speaks without end", ``, func(c net.Conn) {
			_, _ = c.Write([]byte("\x30\x84\x7f\xff\xff\xff\x04\x84\x7f\xff\xff\xf0"))
			for zeros := make([]byte, 1<<16); ; {
				if _, err := c.Write(zeros); err != nil {
					return
				}
			}
		}, 500},
		{"is busy", ``, say(result(51)), 401},
		{"wants TLS", ``, say(result(13)), 401},
		{"takes it", ``, say(result(0)), 200},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()

			// Only silence and HTTP, which reads as an incomplete message, may end in a timeout.
			timeout := `"timeout":3600000`
			if strings.HasPrefix(test.name, "says nothing") || test.name == "speaks something else" {
				timeout = `"timeout":300`
			}
			if test.config != "" {
				timeout += "," + test.config
			}

			p := pdktest.Build(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: configFor(startFakeServer(t, test.answer), timeout)})
			r := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", authorizationHeader("ldap", "jo", "x")}}})
			if r.Status != test.status {
				t.Errorf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			if (r.Err != nil) != (test.status == 500) {
				t.Errorf("the fault is %v", r.Err)
			}
		})
	}
}

func TestInvalidConfigs(t *testing.T) {
	for config, why := range map[string]string{
		configFor(389, `"ldaps":true,"start_tls":true`): "'ldaps' and 'start_tls' cannot be enabled simultaneously",
		configFor(70000, ``):                            "value should be between 0 and 65535",
		`{}`:                                            "required field missing",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", config, err)
		}
	}
}
