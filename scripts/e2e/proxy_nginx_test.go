package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// startFaultyUpstream starts an upstream that fails in the way the request path selects, and counts the
// attempts of each probe.
func startFaultyUpstream(t *testing.T) (address string, attempts func(id string) *atomic.Int64) {
	t.Helper()
	var counts sync.Map
	attempts = func(id string) *atomic.Int64 {
		n, _ := counts.LoadOrStore(id, new(atomic.Int64))
		return n.(*atomic.Int64)
	}
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		attempts(r.Header.Get("Probe")).Add(1)
		for name, value := range map[string]string{"Connection": "close", "X-Internal": "a", "X-Two": "up", "ETag": `"up"`, "Cache-Control": "private"} {
			w.Header().Set(name, value)
		}
		switch what := strings.TrimPrefix(r.URL.Path, "/"); what {
		case "slow":
			<-r.Context().Done()
		case "close", "garbage":
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(conn, map[string]string{"garbage": "HTTP/1.1 200 OK\r\nNo Name: 1\r\n\r\n"}[what])
				_ = conn.Close()
			}
		default:
			if status, err := strconv.Atoi(what); err == nil {
				w.WriteHeader(status)
			}
		}
	}))
	t.Cleanup(up.Close)
	return up.Listener.Addr().String(), attempts
}

// addressProbes need a real_ip_header. Without one, Sluice also reads X-Forwarded-For, and nginx does not.
func addressProbes() (list []probe) {
	for _, from := range []string{"127.0.0.1", "127.0.0.2", "127.0.1.3"} {
		for _, header := range []headers{
			nil,
			{"X-Real-IP", "10.1.1.1"},
			{"X-Real-IP", "nonsense"},
			{"X-Real-IP", "[2001:db8::1]:99"},
			{"X-Real-IP", "::ffff:10.9.9.9"},
			{"X-Forwarded-For", "10.9.9.9, 10.1.1.1 127.0.0.2"},
			{"X-Forwarded-For", "10.1.1.1", "X-Forwarded-For", "192.0.2.1,"},
		} {
			list = append(list, probe{method: "GET", path: "/", from: from, header: header})
		}
	}
	return list
}

const accessList = "deny 10.9.9.9; allow 10.0.0.0/8; allow 2001:db8::/32; allow 127.0.0.1; deny all;"

func TestProxyDirectivesMatchNginx(t *testing.T) {
	t.Parallel()
	upstream, attempts := startFaultyUpstream(t)
	c := newCluster(t, 0)
	for name, timeout := range map[string]int{"": 60000, "slow": 100} {
		c.must("POST", "/services", object{"name": "s" + name, "url": "http://" + upstream, "retries": 2, "read_timeout": timeout}, 201)
		c.must("POST", "/services/s"+name+"/routes", object{"paths": []string{"/" + name}, "strip_path": false}, 201)
	}

	probes := addressProbes()
	for _, path := range []string{"/201", "/302", "/404", "/502", "/503", "/close", "/garbage", "/slow"} {
		probes = append(probes, probe{method: "PUT", path: path + "?a=1", from: "127.0.0.1"}, probe{method: "POST", path: path, from: "127.0.0.1"})
	}

	const client = "add_header X-Client $remote_addr always;"
	for name, b := range map[string]nginxBlocks{
		"outer": {"http": accessList + client + `set_real_ip_from 127.0.0.0/24; add_header X-One "a; ${arg_a}b"; add_header ETag new;
			add_header Cache-Control max-age=1; add_header X-Two $arg_none; proxy_hide_header x-internal; proxy_next_upstream error;
			real_ip_header X-Real-IP;`},
		"inner replaces outer": {
			"status": "allow all;",
			"http":   "deny all; add_header X-One http; set_real_ip_from 127.0.0.1; proxy_hide_header X-Internal; proxy_next_upstream_tries 2;",
			"proxy": client + `deny 10.1.0.0/16; set_real_ip_from 127.0.0.2; real_ip_header X-Forwarded-For; real_ip_recursive on;
				proxy_hide_header X-Two; proxy_next_upstream timeout invalid_header http_502 http_404 non_idempotent;`,
		},
		"location": {
			"http":     `map $arg_a $mapped { default ""; 1 one; }`,
			"proxy":    "deny all; add_header X-One proxy; set_real_ip_from 127.0.0.2; real_ip_header X-Forwarded-For; proxy_next_upstream error;",
			"location": client + "deny 127.0.1.0/24; add_header X-Two $mapped; proxy_next_upstream off http_503;",
		},
		"retry timeout": {"proxy": "proxy_next_upstream timeout; proxy_next_upstream_timeout 50ms;"},
	} {
		t.Run(name, func(t *testing.T) {
			nginx, n := startNginx(t, b, "proxy", upstream), c.addNode(b.settings(t)...)
			defer n.stop()
			for i, p := range probes {
				id := fmt.Sprint(name, i)
				want, got := p.send(nginx, "nginx"+id), p.send(proxyAddresses{plain: strings.TrimPrefix(n.base, "http://")}, id)
				if got != want {
					t.Errorf("%+v:\n got %s\nwant %s", p, got, want)
				}
				eventually(t, waitTimeout, func() error {
					if got, want := attempts(id).Load(), attempts("nginx"+id).Load(); got != want {
						return fmt.Errorf("%+v: %d attempts, nginx made %d", p, got, want)
					}
					return nil
				})
			}
		})
	}
}

func TestAdminDirectivesMatchNginx(t *testing.T) {
	t.Parallel()
	up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer up.Close()
	b := nginxBlocks{
		"http":   "set_real_ip_from 127.0.0.2; real_ip_header X-Real-IP; add_header X-Client $remote_addr always; add_header X-One $request_method; deny 127.0.1.0/24;",
		"admin":  accessList,
		"status": "real_ip_header X-Forwarded-For; real_ip_recursive on; deny 10.1.1.1; add_header X-Two status always;",
	}
	gui := process.FreeAddress()
	c := newCluster(t, 0, append(b.settings(t), "--admin_gui_listen", gui)...)
	delete(b, "admin")
	n := c.addNode(b.settings(t)...)
	b["admin"] = accessList
	for _, server := range []struct{ block, base, path string }{
		{"admin", c.base, "/services"}, {"status", c.status, "/status"}, {"status", n.status.base, "/status"}, {"gui", "http://" + gui, "/kconfig.js"},
	} {
		nginx := startNginx(t, b, server.block, up.Listener.Addr().String())
		for _, p := range addressProbes() {
			p.path = server.path
			want, got := p.send(nginx, ""), p.send(proxyAddresses{plain: strings.TrimPrefix(server.base, "http://")}, "")
			got, _, _ = strings.Cut(got, " ETag") // ignore the caching headers that these listeners add themselves
			if got, _, _ = strings.Cut(got, " Cache-Control"); got != want {
				t.Errorf("%s, %+v:\n got %s\nwant %s", server.block, p, got, want)
			}
		}
	}
}

func TestClientVerificationMatchesNginx(t *testing.T) {
	t.Parallel()
	up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer up.Close()

	root := newPKICert(t, nil, "root", true)
	upper := newPKICert(t, root, "upper", true)
	lower, retired, revoked := newPKICert(t, upper, "lower", true), newPKICert(t, root, "retired", true), newPKICert(t, root, "revoked", false)
	probes := []probe{{}}
	for _, leaf := range []*pkiCert{
		newPKICert(t, root, "a", false), newPKICert(t, upper, "b", false), newPKICert(t, lower, "c", false), newPKICert(t, retired, "d", false), revoked,
		newPKICert(t, newPKICert(t, nil, "other", true), "e", false),
	} {
		probes = append(probes, probe{certificate: &leaf.pair})
	}

	save := func(text string) string { return saveText(t, filepath.Join(t.TempDir(), "file.pem"), text) }
	cas := "ssl_client_certificate " + root.file + ";"
	// There is no CRL from the upper CA.
	crl := "ssl_crl " + save(root.revoke(revoked, retired)+retired.revoke()+lower.revoke()) + ";"

	for name, b := range map[string]nginxBlocks{
		"default depth": {"http": cas + "ssl_verify_client on;"},
		"bundle":        {"http": "ssl_verify_client on; ssl_verify_depth 0; ssl_client_certificate " + save(upper.PEM+root.PEM) + ";"},
		"revocation":    {"http": cas + crl + "ssl_verify_client optional; ssl_verify_depth 2;"},
		"trusted": {
			"http": "ssl_verify_client on; ssl_verify_depth 2; ssl_client_certificate " + retired.file + "; ssl_trusted_certificate " + root.file + ";",
		},
	} {
		t.Run(name, func(t *testing.T) {
			admin, status, stream := process.FreeAddress(), process.FreeAddress(), process.FreeAddress()
			nginx := startNginx(t, b, "proxy", up.Listener.Addr().String())
			c := newCluster(t, 0, append(b.settings(t), "--status_listen", admin+" ssl")...)
			c.addService("s", up.URL, "/")
			c.must("POST", "/services", form("name", "tcp", "url", "tcp://"+up.Listener.Addr().String()), 201)
			c.must("POST", "/services/tcp/routes", object{"protocols": []string{"tls"}, "sources": []object{{"ip": "127.0.0.0/8"}}}, 201)

			b["stream"] = b["http"]
			n := c.newNode(append(b.settings(t), "--stream_listen", stream+" ssl")...)
			n.args = append(n.args, "--status_listen", strings.TrimPrefix(n.status.base, "http://")+", "+status+" ssl")
			n.start()
			n.awaitReady()

			for i, p := range probes {
				p.method, p.path, p.secure = "GET", "/status", true
				want := p.send(nginx, "")
				if got := p.send(proxyAddresses{secure: n.tls}, ""); got != want {
					t.Errorf("proxy, client %d: got %s, want %s", i, got, want)
				}
				// These listeners reject a client by closing its connection instead of responding with
				// 400.
				for listener, address := range map[string]string{"control plane": admin, "status": status, "stream": stream} {
					if got, _, _ := strings.Cut(p.send(proxyAddresses{secure: address}, ""), " "); got != strings.Replace(want, "400", "refused", 1) {
						t.Errorf("%s, client %d: got %s, and %s from nginx", listener, i, got, want)
					}
				}
			}
		})
	}
}
