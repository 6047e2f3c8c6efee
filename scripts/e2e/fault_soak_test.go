package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// soakTime returns the duration of TestSoak, from the SOAK variable (such as 30m) that make soak sets.
func soakTime(t *testing.T) time.Duration {
	t.Helper()
	if text := os.Getenv("SOAK"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil {
			t.Fatalf("SOAK: %v", err)
		}
		return d
	}
	return 5 * time.Second
}

// soak generates mixed, concurrent traffic.
type soak struct {
	t         *testing.T
	c         *cluster
	n         *node
	secure    *http.Client // HTTP/2
	keepAlive *http.Client
	seeds     *rand.Rand
	done      atomic.Int64
	failures  atomic.Int64
	wait      sync.WaitGroup
	moves     int // number of times that the /turning route has moved
}

func (s *soak) errorf(format string, arguments ...any) {
	if s.failures.Add(1) <= 20 {
		s.t.Errorf(format, arguments...)
	}
}

// startWorkers runs work repeatedly in n goroutines until ctx is done.
func (s *soak) startWorkers(ctx context.Context, n int, work func(ctx context.Context, rnd *rand.Rand) error) {
	for range n {
		goSeeded(&s.wait, s.seeds, func(rnd *rand.Rand) {
			for ctx.Err() == nil {
				if err := work(ctx, rnd); err != nil && ctx.Err() == nil {
					s.errorf("%v", err)
				}
				s.done.Add(1)
			}
		})
	}
}

// call sends a request with a random ID and checks that it is echoed intact.
func (s *soak) call(ctx context.Context, client *http.Client, base string, rnd *rand.Rand) error {
	id := strconv.FormatUint(rnd.Uint64(), 16)
	body := strings.Repeat(id+" ", rnd.IntN(200))
	var reader io.Reader = strings.NewReader(body)
	if rnd.IntN(2) == 0 {
		reader = struct{ io.Reader }{reader} // hides the length
	}
	path := []string{"/echo", "/echo", "/changing", "/turning"}[rnd.IntN(4)]
	req, err := http.NewRequestWithContext(ctx, "POST", base+path+"/"+id, reader)
	if err != nil {
		return err
	}
	req.Header.Set("X-Id", id)
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	got, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return err
	}
	switch {
	case resp.StatusCode != 200:
		return fmt.Errorf("%s answers %d: %.200s", req.URL.Path, resp.StatusCode, got)
	case resp.Header.Get("X-Id") != id || string(got) != body:
		return fmt.Errorf("a wrong answer: of %q for %q, %d bytes of %d", resp.Header.Get("X-Id"), id, len(got), len(body))
	}
	return nil
}

// abortRequest starts a request and disconnects partway through.
func (s *soak) abortRequest(_ context.Context, rnd *rand.Rand) error {
	nc, err := net.Dial("tcp", strings.TrimPrefix(s.n.base, "http://"))
	if err != nil {
		return err
	}
	text := "POST /echo/broken HTTP/1.1\r\nHost: h\r\nContent-Length: 100000\r\n\r\n" + strings.Repeat("x", 1000)
	_, _ = io.WriteString(nc, text[:1+rnd.IntN(len(text)-1)])
	if tcp, ok := nc.(*net.TCPConn); ok && rnd.IntN(2) == 0 {
		_ = tcp.SetLinger(0) // close with RST
	}
	return nc.Close()
}

// slowRequest reads and writes a few bytes at a time.
func (s *soak) slowRequest(_ context.Context, rnd *rand.Rand) error {
	nc, err := net.Dial("tcp", strings.TrimPrefix(s.n.base, "http://"))
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(30 * time.Second))

	id := strconv.FormatUint(rnd.Uint64(), 16)
	for _, piece := range []string{
		"POST /echo/slow HT",
		"TP/1.1\r\nHost: h\r\nX-Id: " + id + "\r\nConnection: close\r\nTransfer-Encoding: chu",
		"nked\r\n\r\n4\r\nsl",
		"ow\r\n0\r",
		"\n\r\n",
	} {
		if _, err := io.WriteString(nc, piece); err != nil {
			return err
		}
		time.Sleep(5 * time.Millisecond) // simulates a slow client
	}

	resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != 200 || resp.Header.Get("X-Id") != id {
		return fmt.Errorf("a slow client got %d of %q for %q, %w", resp.StatusCode, resp.Header.Get("X-Id"), id, err)
	}
	return nil
}

// exchangeWebSocket exchanges messages over a WebSocket.
func (s *soak) exchangeWebSocket(ctx context.Context, rnd *rand.Rand) error {
	c, _, err := websocket.Dial(ctx, "ws"+strings.TrimPrefix(s.n.base, "http")+"/ws", nil)
	if err != nil {
		return err
	}
	defer func() { _ = c.CloseNow() }()
	for range 1 + rnd.IntN(20) {
		message := strconv.FormatUint(rnd.Uint64(), 16)
		if err := c.Write(ctx, websocket.MessageText, []byte(message)); err != nil {
			return err
		}
		if _, got, err := c.Read(ctx); err != nil || string(got) != message {
			return fmt.Errorf("a socket got %q for %q, %w", got, message, err)
		}
	}
	return nil
}

// changeConfig makes one random configuration change.
func (s *soak) changeConfig(_ context.Context, rnd *rand.Rand) error {
	name := "extra" + strconv.Itoa(rnd.IntN(20))
	if r := s.c.try("PUT", "/services/"+name, form("url", "http://127.0.0.1:9", "retries", strconv.Itoa(rnd.IntN(5)))); r.checkStatus(200) != nil {
		return r.checkStatus(200)
	}
	if r := s.c.try("PUT", "/routes/"+name, object{"service": object{"name": name}, "paths": []string{"/" + name}}); r.checkStatus(200) != nil {
		return r.checkStatus(200)
	}
	if r := s.c.try("PATCH", "/routes/changing", object{"tags": []string{name}, "paths": []string{"/changing", "/also" + name}}); r.checkStatus(200) != nil {
		return r.checkStatus(200)
	}
	if rnd.IntN(200) == 0 {
		return s.moveRoute()
	}
	time.Sleep(20 * time.Millisecond) // limits the rate of changes
	return nil
}

// moveRoute leaves the configuration unchanged until the node has cached its route matches, then moves
// a route to another service.
func (s *soak) moveRoute() error {
	time.Sleep(4 * time.Second) // simulates a period without changes
	s.moves++
	to := []string{"left", "right"}[s.moves%2]
	if r := s.c.try("PATCH", "/routes/turning", object{"service": object{"name": to}}, waitForAll); r.checkStatus(200) != nil {
		return r.checkStatus(200)
	}
	for range 20 {
		if r := s.n.try("GET", "/turning/", nil); r.checkStatus(200) != nil || r.header.Get("X-Path") != "/"+to+"/" {
			return fmt.Errorf("a route that was moved to %s leads to %q, %w", to, r.header.Get("X-Path"), r.checkStatus(200))
		}
	}
	return nil
}

// TestSoak checks that mixed traffic with aborting clients, slow clients and constant configuration
// changes gets no wrong response and leaks neither file descriptors nor memory.
func TestSoak(t *testing.T) {
	t.Parallel()
	length := soakTime(t)
	c := newCluster(t, 1)
	n := c.nodes[0]
	echo := startBodyEchoServer(t)

	var others []object
	for i := range 1200 { // enough routes to enable the node's route match cache
		others = append(others, object{"name": fmt.Sprint("other", i), "paths": []string{fmt.Sprint("/other", i)}})
	}
	c.must("POST", "/config", object{"_format_version": "3.0", "services": []object{{"name": "others", "url": "http://127.0.0.1:9", "routes": others}}}, 201)
	c.addService("sockets", startWebSocketEcho(t), "/ws")
	c.addService("echo", echo, "/echo")
	c.addService("changing", echo, "/changing")
	c.addService("left", echo+"/left", "/turning")
	c.must("PATCH", "/routes/left", object{"name": "turning"}, 200)
	c.must("POST", "/services", form("name", "right", "url", echo+"/right"), 201)

	s := &soak{
		t:         t,
		c:         c,
		n:         n,
		seeds:     rand.New(rand.NewPCG(1, 1)),
		keepAlive: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}, Timeout: time.Minute},
		secure: &http.Client{Timeout: time.Minute, Transport: &http.Transport{
			ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		}},
	}

	run := func(length time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), length)
		defer cancel()
		s.startWorkers(ctx, 4, func(ctx context.Context, rnd *rand.Rand) error { return s.call(ctx, s.keepAlive, n.base, rnd) })
		s.startWorkers(ctx, 4, func(ctx context.Context, rnd *rand.Rand) error { return s.call(ctx, s.secure, "https://"+n.tls, rnd) })
		s.startWorkers(ctx, 1, s.abortRequest)
		s.startWorkers(ctx, 2, s.slowRequest)
		s.startWorkers(ctx, 2, s.exchangeWebSocket)
		s.startWorkers(ctx, 1, s.changeConfig)
		s.wait.Wait()
		s.keepAlive.CloseIdleConnections()
		s.secure.CloseIdleConnections()
	}

	pid := n.proc.PID()
	run(length / 5) // warm up the pools and the heap
	before := processResourceUsage(t, pid)
	run(length - length/5)

	eventually(t, waitTimeout, func() error {
		after := processResourceUsage(t, pid)
		if after.descriptors > before.descriptors+40 {
			return fmt.Errorf("%d descriptors became %d", before.descriptors, after.descriptors)
		}
		// Allow some growth: the heap varies between one and two times the live data, and a burst can
		// leave up to 64 MiB in pools. Observed values are 28 to 75 MiB, with idle and with busy CPUs.
		// A real leak grows without bound.
		if after.resident > before.resident+before.resident/2+64<<20 {
			return fmt.Errorf("%d MiB became %d MiB", before.resident>>20, after.resident>>20)
		}
		return nil
	})

	after := processResourceUsage(t, pid)
	t.Logf("%d operations in %v, %d of them wrong; %d descriptors became %d, %d MiB became %d MiB", s.done.Load(), length, s.failures.Load(),
		before.descriptors, after.descriptors, before.resident>>20, after.resident>>20)
	if s.done.Load() < 100 {
		t.Errorf("%d operations only", s.done.Load())
	}
}

// startBodyEchoServer starts a server that echoes each request's body and ID.
func startBodyEchoServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		w.Header().Set("X-Id", r.Header.Get("X-Id"))
		w.Header().Set("X-Path", r.URL.Path)
		_, _ = w.Write(b)
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return "http://" + l.Addr().String()
}
