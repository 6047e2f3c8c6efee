package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	neturl "net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// A second process on reuseport listeners takes no traffic before it has the current configuration,
// whether its cache is empty or stale. The first then quits, and no request fails.
func TestReuseportHandover(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	plain, secure := process.FreeAddress(), process.FreeAddress()
	listen := []string{"--proxy_listen", fmt.Sprintf("%s reuseport, %s ssl http2 reuseport, %[2]s quic reuseport", plain, secure)}
	old, next := c.addNode(listen...), c.newNode(listen...)
	up, _ := startBlockedEventServer(t)
	c.must("POST", "/services", form("name", "up", "url", up), 201)

	for _, cache := range []string{"empty", "stale"} {
		path := "/" + cache
		c.must("POST", "/services/up/routes", form("paths[]", path), 201, waitForAll)
		awaitMore, stop := postContinuously(t, "http://"+plain+path, "https://"+secure+path)
		c.control.signal(syscall.SIGSTOP)
		next.start()
		eventually(t, waitTimeout, func() error { return next.status.try("GET", "/status/ready", nil).checkStatus(503) }, next.program)
		awaitMore()
		if served := next.status.get("/status").number("server", "connections_accepted"); served != 0 {
			t.Errorf("%s cache: the new process accepted %v connections without the configuration", cache, served)
		}
		c.control.signal(syscall.SIGCONT)
		next.awaitReady()
		awaitMore()
		if output, code := startQuit(t, old.name, old.prefix, "quit")(); code != 0 {
			t.Errorf("quit: exit code %d: %s", code, output)
		}
		old.awaitExit(waitTimeout)
		awaitMore()
		t.Logf("%s cache: %d requests", cache, stop())
		old, next = next, old
	}
}

// postContinuously sends POST requests, which clients cannot retry, until stop is called. It uses new
// and reused HTTP/1.1 connections to the address plain, and TLS connections to the address secure.
// awaitMore waits until each client has completed more requests.
func postContinuously(t *testing.T, plain, secure string) (awaitMore func(), stop func() int64) {
	t.Helper()
	// Without tcp_migrate_req or a socket filter, the kernel may reset a connection that arrives just
	// as the listener closes.
	migrate, _ := os.ReadFile("/proc/sys/net/ipv4/tcp_migrate_req")
	lossless := strings.HasPrefix(string(migrate), "1") || canFilterTCP()

	var stopped atomic.Bool
	var running sync.WaitGroup
	counts := make([]atomic.Int64, 8)
	for i := range counts {
		url, keepAlive, overTLS := plain, i&1 != 0, i&2 != 0
		if overTLS {
			url = secure
		}
		tr := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: !keepAlive, ForceAttemptHTTP2: i&4 != 0}
		running.Go(func() {
			defer tr.CloseIdleConnections()
			for ; !stopped.Load(); counts[i].Add(1) {
				err := postOnce(&http.Client{Transport: tr, Timeout: waitTimeout}, url)
				if _, reset := errors.AsType[*neturl.Error](err); reset && !lossless {
					t.Logf("client %d, on a kernel that resets handshakes: %v", i, err)
				} else if err != nil {
					t.Errorf("client %d: %v", i, err)
					stopped.Store(true)
				}
			}
		})
	}

	stop = func() (total int64) {
		stopped.Store(true)
		running.Wait()
		for i := range counts {
			total += counts[i].Load()
		}
		return total
	}
	t.Cleanup(func() { stop() })

	return func() {
		t.Helper()
		for i := range counts {
			want := counts[i].Load() + 10
			eventually(t, waitTimeout, func() error {
				if counts[i].Load() < want && !stopped.Load() {
					return os.ErrDeadlineExceeded
				}
				return nil
			})
		}
	}, stop
}

func postOnce(c *http.Client, url string) error {
	resp, err := c.Post(url, "text/plain", strings.NewReader("hello"))
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "hello" {
		return errors.Join(fmt.Errorf("got %d %q", resp.StatusCode, body), err)
	}
	return nil
}

// A process without a configuration responds with 503 if no other process listens on its reuseport
// port, including after the other process has exited.
func TestReuseportWithoutConfiguration(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.control.stop()
	address := process.FreeAddress()
	proxy := &client{t: t, base: "http://" + address}
	first, second := c.newNode("--proxy_listen", address+" reuseport"), c.newNode("--proxy_listen", address+" reuseport")
	for _, n := range []*node{first, second} {
		n.start()
		eventually(t, waitTimeout, func() error { return n.status.try("GET", "/status/ready", nil).checkStatus(503) }, n.program)
		proxy.must("GET", "/", nil, 503)
	}
	first.stop()
	eventually(t, waitTimeout, func() error { return proxy.try("GET", "/", nil).checkStatus(503) }, second.program)
	second.stop()
}
