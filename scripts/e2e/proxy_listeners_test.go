package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func TestListenersIsolateRoutes(t *testing.T) {
	t.Parallel()
	s, shared, other := newListenerSetup(t), process.FreeAddress(), process.FreeAddress()
	s.listen("exact", shared, object{"hostname": "a.b.example", "public_port": 80})
	s.listen("narrow", shared, object{"hostname": "*.b.example"})
	s.listen("wide", shared, object{"hostname": "*.example"})
	s.listen("other", other, object{})
	s.write("POST", "/services/other/routes", object{"paths": []string{"/default"}})
	for _, h2 := range []bool{false, true} {
		c := newListenerClient(t, shared, nil, h2)
		for host, want := range map[string]string{
			"a.b.example": "exact 80", "A.b.example.:81": "exact 80", "x.y.b.example": "narrow " + port(shared), "b.example": "wide", "example": "404",
		} {
			c.expect(t, host, want)
		}
		newListenerClient(t, other, nil, h2).expect(t, "a.b.example", "other")
	}
	s.node.must("GET", "/", nil, 404)
	s.node.get("/default")

	explained := s.get("/routes/explain?path=/&host=x.b.example&port=" + port(shared))
	if explained.text("route", "name") != "narrow" || explained.text("listener", "name") != "narrow" {
		t.Errorf("explanation: %s", explained.body)
	}

	// A listener without routes keeps its hosts, and does not get those of proxy_listen.
	s.write("PATCH", "/routes/exact", object{"listeners": []string{"unknown"}})
	c := newListenerClient(t, shared, nil, false)
	if got, _ := c.fetch("a.b.example", "/default"); got != "404" {
		t.Errorf("a listener without routes responds with %s", got)
	}

	newListenerClient(t, shared, nil, true).expectGRPCStatus(t, "a.b.example", codes.Unimplemented)

	// An export loads again, and a node serves it from its cache.
	exported := s.get("/config").text("config")
	s.write("DELETE", "/listeners/wide", nil)
	c.expect(t, "b.example", "404")
	s.write("POST", "/config", object{"config": exported})
	c.expect(t, "b.example", "wide")
	s.node.stop()
	s.control.stop()
	s.node.start()
	s.node.awaitReady()
	newListenerClient(t, shared, nil, false).expect(t, "b.example", "wide")
}

func TestListenerChangesFailNoRequest(t *testing.T) {
	t.Parallel()
	s, stable, removed := newListenerSetup(t), process.FreeAddress(), process.FreeAddress()
	s.listen("stable", stable, object{})
	s.listen("removed", removed, object{})

	var load sync.WaitGroup
	var done atomic.Bool
	defer load.Wait()
	defer done.Store(true)
	for i := range 3 {
		c := newListenerClient(t, stable, nil, i == 0)
		c.Transport.(*http.Transport).DisableKeepAlives = i == 1
		load.Go(func() {
			for ; !done.Load(); time.Sleep(time.Millisecond) { // limits the request rate
				if got, _ := c.fetch("x", "/"); !strings.HasPrefix(got, "stable") {
					t.Errorf("client %d got %s", i, got)
					return
				}
			}
		})
	}

	var inFlight sync.WaitGroup
	for _, h2 := range []bool{false, true} {
		c := newListenerClient(t, removed, nil, h2)
		inFlight.Go(func() {
			if got, r := c.fetch("x", "/hold"); !strings.HasPrefix(got, "removed") || !h2 && !r.Close {
				t.Errorf("a request in flight got %s, or its connection was kept", got)
			}
		})
		<-s.held
	}

	idle := dialListener(t, removed)
	if got := requestOn(idle, ""); !strings.HasPrefix(got, "removed") {
		t.Errorf("got %s", got)
	}

	s.write("PATCH", "/listeners/stable", object{"public_port": 80})
	s.listen("sibling", stable, object{"hostname": "sibling"})
	s.write("DELETE", "/listeners/sibling", nil)
	s.write("DELETE", "/listeners/removed", nil)
	newListenerClient(t, removed, nil, false).expect(t, "x", "failed")
	if _, err := io.ReadAll(idle); err != nil {
		t.Errorf("an idle connection was not closed: %v", err)
	}

	close(s.release)
	inFlight.Wait()
	s.listen("removed", removed, object{})
	newListenerClient(t, removed, nil, false).expect(t, "x", "removed")
}

func dialListener(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	return conn
}

// requestOn sends prefix and a request on a connection, and returns the response body or the error.
func requestOn(conn net.Conn, prefix string) string {
	_, _ = io.WriteString(conn, prefix+"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = r.Body.Close() }()
	body, _ := io.ReadAll(r.Body)
	return string(body)
}

func TestRemovedPortEndsRequestsAfterGracePeriod(t *testing.T) {
	t.Parallel()
	s, address := newListenerSetup(t, "--nginx_main_worker_shutdown_timeout", "100ms"), process.FreeAddress()
	s.listen("a", address, object{})
	var inFlight sync.WaitGroup
	for _, h2 := range []bool{false, true} {
		c := newListenerClient(t, address, nil, h2)
		c.Timeout = 0 // only the node can end the request
		inFlight.Go(func() {
			if got, _ := c.fetch("x", "/hold"); got != "failed" {
				t.Errorf("got %s", got)
			}
		})
		<-s.held
	}
	s.write("DELETE", "/listeners/a", nil)
	inFlight.Wait()
}

func TestListenerWithUnusablePort(t *testing.T) {
	t.Parallel()
	s, good := newListenerSetup(t), process.FreeAddress()
	s.listen("good", good, object{})
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", process.FreeAddress())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	s.write("PUT", "/services/good/routes/taken", object{"paths": []string{"/"}, "listeners": []string{"taken"}})
	for name, c := range map[string][2]string{
		"taken": {taken.Addr().String(), "address already in use"}, "proxy": {s.node.base, "is used by proxy_listen"},
		"status": {s.node.status.base, "is used by status_listen"}, "twin": {good, "is already used by listener good"},
	} {
		s.must("POST", "/listeners", form("name", name, "port", port(c[0])), 201)
		eventually(t, waitTimeout, func() error {
			if row := fmt.Sprint(s.listNodes()["node1"]); !strings.Contains(row, c[1]) {
				return fmt.Errorf("%s is not held back: %s", name, row)
			}
			return nil
		})
	}
	s.node.awaitReady()
	newListenerClient(t, good, nil, false).expect(t, "x", "good")
	_ = taken.Close()
	c := newListenerClient(t, taken.Addr().String(), nil, false)
	awaitEqual(t, "the port that became free", true, func() any { got, _ := c.fetch("x", "/"); return strings.HasPrefix(got, "good") })
}

func TestListenerProxyProtocol(t *testing.T) {
	t.Parallel()
	s, address := newListenerSetup(t, "--real_ip_header", "proxy_protocol", "--trusted_ips", "127.0.0.1"), process.FreeAddress()
	s.listen("a", address, object{"proxy_protocol": true, "public_port": 80})
	const header = "PROXY TCP4 192.0.2.7 192.0.2.1 4000 80\r\n"
	if got := requestOn(dialListener(t, address), header); got != "a 80 192.0.2.7" {
		t.Errorf("from a trusted peer: %s", got)
	}
	s.node.stop()
	s.addNode()
	if got := requestOn(dialListener(t, address), header); got != "a 80 127.0.0.1" {
		t.Errorf("from another peer: %s", got)
	}
}

func TestListenerHandover(t *testing.T) {
	t.Parallel()
	listen := []string{"--proxy_listen", process.FreeAddress() + " reuseport"}
	s, address := newListenerSetup(t, listen...), process.FreeAddress()
	s.listen("a", address, object{})
	c := newListenerClient(t, address, nil, false)
	var inFlight sync.WaitGroup
	inFlight.Go(func() {
		if got, _ := c.fetch("x", "/hold"); !strings.HasPrefix(got, "a ") {
			t.Errorf("the request in flight got %s", got)
		}
	})
	<-s.held
	s.addNode(listen...)
	s.node.signal(syscall.SIGTERM)
	awaitEqual(t, "readiness of the old node", false, func() any { return s.node.status.try("GET", "/status/ready", nil).status == http.StatusOK })
	close(s.release)
	inFlight.Wait()
	s.node.stop()
	newListenerClient(t, address, nil, false).expect(t, "x", "a")
}
