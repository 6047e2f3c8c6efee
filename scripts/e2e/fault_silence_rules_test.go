package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A GET on a silent connection is retried after write_timeout, however long read_timeout is.
func (r *silenceRow) checkWriteTimeout() {
	r.httpUpstream()
	r.readForAnHour()
	r.await("the first call", func() error { return r.get("") })
	r.expectGETToSurvive()
}

func (r *silenceRow) expectGETToSurvive() {
	r.host.dropConnections()
	began := time.Now()
	r.node.get("/")
	r.t.Logf("%s: responded after %.1fs", r.t.Name(), time.Since(began).Seconds())
}

// silentPoolSize is more than the six tries of a request.
const silentPoolSize = 8

// fillPool starts a server, lets configure point the node at it, and leaves silentPoolSize connections idle.
func (r *silenceRow) fillPool(configure func(address string)) {
	var peers sync.Map
	var connections atomic.Int32
	r.startPlanes()
	configure(serveUntilCleanup(r.t, func(_ http.ResponseWriter, request *http.Request) {
		if _, known := peers.LoadOrStore(request.RemoteAddr, true); !known {
			connections.Add(1)
		}
		time.Sleep(100 * time.Millisecond) // makes the requests overlap
	}))
	r.await("a full pool", func() error {
		var requests sync.WaitGroup
		for range silentPoolSize {
			requests.Go(func() { _ = r.get("") })
		}
		requests.Wait()
		if n := connections.Load(); n < silentPoolSize {
			return fmt.Errorf("got %d connections, want %d", n, silentPoolSize)
		}
		return r.get("")
	})
}

func (r *silenceRow) fillUpstreamPool() {
	r.fillPool(func(address string) { r.proxyTo("http://" + viaSilentName(address)) })
}

func (r *silenceRow) checkPooledGET() {
	r.fillUpstreamPool()
	r.expectGETToSurvive()
}

func (r *silenceRow) checkPooledPOSTs() {
	r.fillUpstreamPool()
	r.expectOneFailure()
}

func (r *silenceRow) checkPooledAuthCalls() {
	r.fillPool(func(address string) { r.addPlugin("forward-auth", `{"url":"http://HOST:PORT"}`, address, "timeout") })
	r.expectOneFailure()
}

// expectOneFailure silences a full pool, and sends one POST for each of its connections.
func (r *silenceRow) expectOneFailure() {
	allowed := 2 // the second request may start while the idle connections are being closed
	if r.quick {
		allowed = silentPoolSize / 2 // a stall makes short timeouts expire on working connections too
	}
	r.host.dropConnections()
	failures := 0
	for range silentPoolSize {
		if r.node.try("POST", "/", "{}").status != 200 {
			failures++
		}
	}
	if failures > allowed {
		r.t.Fatalf("%d of %d requests failed, want at most %d", failures, silentPoolSize, allowed)
	}
	r.t.Logf("%s: %d of %d requests failed", r.t.Name(), failures, silentPoolSize)
}

// gRPC calls leave a silent connection although their clients give up before any of the service's timeouts.
func (r *silenceRow) checkAbandonedCalls() {
	probe := grpcUpstreamKind(2 * time.Second)(r)
	r.write("PATCH", "/services/grpc", object{"write_timeout": time.Hour.Milliseconds()}, 200)
	r.await("the first call", func() error { return probe("") })
	r.host.dropConnections()
	calls := 0
	r.await("recovery", func() error {
		calls++
		return probe("")
	})
	const allowed = 12 // a stall makes calls on a working connection fail too
	if calls > allowed {
		r.t.Fatalf("recovery took %d calls, want at most %d", calls, allowed)
	}
	r.t.Logf("%s: call %d succeeded", r.t.Name(), calls)
}

// Passive checks eject a target that drops packets, although every client gives up before connect_timeout.
func (r *silenceRow) checkAbandonedDials() {
	r.startPlanes()
	r.create("/upstreams", `{"name":"pool","healthchecks":{"passive":{"unhealthy":{"tcp_failures":2,"timeouts":2}}}}`)
	r.create("/upstreams/pool/targets", form("target", r.host.ip+":"+port(newEcho(r.t, "up").address())))
	r.proxyTo("http://pool")
	r.host.dropAddress()
	impatient := &http.Client{Transport: httpClient.Transport, Timeout: 300 * time.Millisecond}
	took := r.await("the target to be ejected", func() error {
		if reply, err := impatient.Get(r.node.base); err == nil {
			_ = reply.Body.Close()
		}
		return r.checkHealth("UNHEALTHY")
	})
	r.t.Logf("%s: unhealthy after %v", r.t.Name(), took)
}

func (r *silenceRow) checkDeletedUDPTarget() {
	receiver := &logReceiver{t: r.t}
	spare := receiver.listenUDP()
	target := r.host.ip + ":" + port(spare)
	listener := r.streamTo("udp", "pool:1")
	r.create("/upstreams", form("name", "pool"))
	r.create("/upstreams/pool/targets", form("target", target))
	r.checkRecovery("address", r.datagramProbe(listener, receiver), func() {
		r.host.dropAddress()
		r.create("/upstreams/pool/targets", form("target", spare))
		r.write("DELETE", "/upstreams/pool/targets/"+target, nil, 204)
	})
}

// checkSlowReader checks that a peer with a zero window keeps its connection. configure points the node at
// the peer, and returns a function that makes the node send it a text once.
func (r *silenceRow) checkSlowReader(configure func(address string) (send func(text string))) {
	// The pause outlasts the time for which data may stay unacknowledged. The longer one also lets the
	// interval of the kernel's window probes grow beyond that time.
	pause := 4 * time.Minute
	if r.quick {
		pause = 30 * time.Second
	}
	receiver := &logReceiver{t: r.t}
	resume := make(chan struct{})
	var connections atomic.Int32
	send := configure(serveEachConn(r.t, func(conn net.Conn) {
		connections.Add(1)
		select {
		case <-resume:
			receiver.record(conn)
		case <-r.t.Context().Done():
		}
	}))
	r.started()

	// This overflows the peer's receive buffer but not the node's send buffer, so no write blocks.
	const chunks = 64
	for range chunks {
		send("token-chunk" + strings.Repeat("x", 4096))
	}
	const interval = 5 * time.Second
	for range pause / interval {
		time.Sleep(interval)
		send("not idle")
	}
	close(resume)
	send("token-last")
	r.await("the last text", func() error { return receiver.check("token-last") })
	if got := receiver.count("token-chunk"); got != chunks {
		r.t.Errorf("got %d chunks, want %d", got, chunks)
	}
	if got := connections.Load(); got != 1 {
		r.t.Errorf("got %d connections, want 1", got)
	}
}

func (r *silenceRow) checkSlowLogReader() {
	r.checkSlowReader(func(address string) func(string) {
		r.startPlanes()
		r.addPlugin("tcp-log", hostAndPort, address)
		return func(text string) { r.node.get("/", headers{"X-Text", text}) }
	})
	if lost := r.logEntries("lost"); lost != 0 {
		r.t.Errorf("%d entries count as lost, want 0", lost)
	}
}

func (r *silenceRow) checkSlowStreamReader() {
	r.checkSlowReader(func(address string) func(string) {
		listener := r.streamTo("tcp", address)
		if r.quick { // any timeout fails this row, so they must outlast a stall
			r.write("PATCH", "/services/main", object{"connect_timeout": 60000, "write_timeout": 15000}, 200)
		}
		conn := r.connect("tcp", listener)
		return func(text string) {
			if _, err := io.WriteString(conn, text); err != nil {
				r.t.Fatalf("the node closed the stream: %v", err)
			}
		}
	})
}
