package e2e

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	testgrpc "google.golang.org/grpc/interop/grpc_testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// awaitConnectionRefused waits until nothing listens at a base URL.
func awaitConnectionRefused(t *testing.T, base string) {
	t.Helper()
	eventually(t, waitTimeout, func() error {
		c, err := net.DialTimeout("tcp", strings.TrimPrefix(base, "http://"), 200*time.Millisecond)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return nil
		}
		if err == nil {
			_ = c.Close()
		}
		return fmt.Errorf("%s is not refused: %w", base, err)
	})
}

// addBatchedHTTPLog adds an http-log plugin that sends its entries only at shutdown. It returns a counter of
// the entries received for /events.
func addBatchedHTTPLog(t *testing.T, admin *client) *atomic.Int64 {
	t.Helper()
	var entries atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		entries.Add(int64(strings.Count(string(body), `"uri":"/up/events"`)))
	}))
	t.Cleanup(s.Close)
	admin.must("POST", "/plugins", object{"name": "http-log", "config": object{
		"http_endpoint": s.URL, "queue": object{"max_batch_size": 1000, "max_coalescing_delay": 3600},
	}}, 201, waitForAll)
	return &entries
}

// Streams of every protocol continue during a shutdown, as do the status listener and the
// configuration stream. The process exits when they have ended, and flushes its log queues.
func TestShutdownLetsStreamsFinish(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	streams := process.FreeAddress()
	n := c.addHTTP3Node(shutdownTimeout, "1h 30m", "--stream_listen", streams+", "+streams+" udp")
	up, release := startBlockedEventServer(t)
	c.addService("up", up, "/up")

	_, port, _ := net.SplitHostPort(streams)
	echoAddress := startTCPEcho(t, nil)
	datagrams, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = datagrams.Close() }()
	for protocol, address := range map[string]string{"tcp": echoAddress, "udp": datagrams.LocalAddr().String()} {
		c.must("POST", "/services", form("name", protocol, "url", protocol+"://"+address), 201)
		c.must("POST", "/services/"+protocol+"/routes", form("protocols[]", protocol, "destinations[1].port", port), 201)
	}

	c.must("POST", "/services/up/routes", form("name", "llm", "paths[]", "/llm"), 201)
	c.must("POST", "/routes/llm/plugins", object{"name": "ai-proxy", "config": object{
		"route_type": "llm/v1/chat", "auth": object{"header_name": "Authorization", "header_value": "Bearer test"},
		"model": object{"provider": "openai", "name": "test", "options": object{"upstream_url": up + "/events"}},
	}}, 201)
	c.must("POST", "/consumers", form("username", "revoked"), 201)
	logged := addBatchedHTTPLog(t, c.client)

	call, err := c.grpcClient(t, n, startInteropServer(t)).FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	exchange := func() {
		t.Helper()
		err := call.Send(&testgrpc.StreamingOutputCallRequest{ResponseParameters: []*testgrpc.ResponseParameters{{Size: 1}}})
		if _, received := call.Recv(); err != nil || received != nil {
			t.Fatalf("gRPC: %v, %v", err, received)
		}
	}
	exchange()

	open := map[string]*http.Response{}
	for version, client := range n.clientsByVersion(t) {
		open[version] = openEvents(t, client.Client, client.base+"/up/events")
	}

	chat, err := httpClient.Post(n.base+"/llm", "application/json", strings.NewReader(`{"stream":true,"messages":[{"role":"user","content":"hi"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = chat.Body.Close() }()

	tcp, err := dial(t, streams, nil)
	if err != nil {
		t.Fatal(err)
	}
	tcp.readLine()

	udp, err := net.Dial("udp", streams)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = udp.Close() }()
	_, _ = udp.Write([]byte("a session that never ends"))
	_ = datagrams.SetDeadline(time.Now().Add(waitTimeout))
	if _, _, err := datagrams.ReadFrom(make([]byte, 64)); err != nil {
		t.Fatal(err)
	}

	n.signal(syscall.SIGTERM)
	awaitConnectionRefused(t, n.base)
	n.signal(syscall.SIGQUIT)
	n.status.must("GET", "/status/ready", nil, 503)

	revision := func() string { return n.status.get("/status").text("configuration_hash") }
	before := revision()
	c.must("DELETE", "/consumers/revoked", nil, 204)
	eventually(t, waitTimeout, func() error {
		if revision() == before {
			return errors.New("the deletion has not arrived")
		}
		return nil
	}, n.program)
	time.Sleep(1500 * time.Millisecond) // the streams stay idle past the final GOAWAY and the grace period for idle connections

	exchange()
	if err := call.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if _, err := call.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("the gRPC call ended with %v", err)
	}

	if got := tcp.roundTrip("still there?"); got != "still there?" {
		t.Errorf("TCP: got %q", got)
	}
	_ = tcp.Close()

	release()
	for version, resp := range open {
		checkLastEvent(t, version, resp)
	}
	checkLastEvent(t, "ai-proxy", chat)

	n.awaitExit(waitTimeout)
	if got := logged.Load(); got != int64(len(open)) {
		t.Errorf("%d log entries were flushed, want %d", got, len(open))
	}
}

func TestQuitGracePeriod(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		setting, command string
		signal           syscall.Signal // sent after the quit command; in-flight requests complete unless cut is true
		cut              bool
		code             int
		output           string
	}{
		"setting":                    {setting: "300ms", command: "quit", cut: true, code: 1, output: "cut off 2 requests"},
		"timeout shortens":           {setting: "1h", command: "stop --timeout 0.3", cut: true, code: 1, output: "cut off 2 requests"},
		"timeout extends":            {setting: "1ms", command: "quit -t 600", output: "has stopped\n"},
		"no limit":                   {setting: "0", command: "quit", output: "has stopped\n"},
		"second signal":              {setting: "1h", command: "quit", signal: syscall.SIGTERM, cut: true, code: 1, output: "cut off 2 requests"},
		"killed while shutting down": {setting: "1h", command: "quit", signal: syscall.SIGKILL, cut: true, code: 1, output: "killed or crashed"},
	} {
		for _, binary := range []string{"sluice", "sluice-dataplane"} {
			t.Run(name+"/"+binary, func(t *testing.T) {
				t.Parallel()
				var p *program
				var admin, proxy *client
				var prefix string
				if binary == "sluice" {
					g := newGateway(t, "KONG_NGINX_MAIN_WORKER_SHUTDOWN_TIMEOUT="+test.setting).startAndWait()
					p, admin, proxy, prefix = g.program, g.admin, g.proxy, g.prefix
				} else {
					c := newCluster(t, 0)
					n := c.addNode(shutdownTimeout, test.setting)
					p, admin, proxy, prefix = n.program, c.client, n.client, n.prefix
				}

				up, release := startBlockedEventServer(t)
				admin.must("POST", "/services", form("name", "up", "url", up), 201)
				admin.must("POST", "/services/up/routes", form("paths[]", "/up"), 201)
				logged := addBatchedHTTPLog(t, admin)
				open := []*http.Response{openEvents(t, httpClient, proxy.base+"/up/events"), openEvents(t, httpClient, proxy.base+"/up/events")}

				wait := startQuit(t, binary, prefix, test.command)
				awaitConnectionRefused(t, proxy.base)
				switch {
				case test.signal != 0:
					eventually(t, waitTimeout, func() error {
						if files, _ := filepath.Glob(filepath.Join(prefix, ".*.shutdown")); len(files) == 0 {
							return os.ErrNotExist
						}
						return nil
					})
					p.signal(test.signal)
				case !test.cut:
					release()
				}

				for _, resp := range open {
					if !test.cut {
						checkLastEvent(t, "a request in flight", resp)
					} else if _, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
						t.Errorf("a request that was cut off ended with %v", err)
					}
				}

				if output, code := wait(); code != test.code || !strings.Contains(output, test.output) {
					t.Errorf("%s: exit code %d and %q, want %d and %q", test.command, code, output, test.code, test.output)
				}
				if test.signal == syscall.SIGKILL {
					return
				}
				p.awaitExit(waitTimeout)
				if got := logged.Load(); got != 2 {
					t.Errorf("%d log entries were flushed, want 2", got)
				}
			})
		}
	}
}

// Requests that quit aborts are counted and logged for every protocol, even if the upstream has not
// responded yet.
func TestQuitCountsAbortedRequests(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	streams := process.FreeAddress()
	n := c.addHTTP3Node("--stream_listen", streams)

	var arrived, failed sync.WaitGroup
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/events" {
			arrived.Done()
			<-r.Context().Done()
		}
	}))
	t.Cleanup(hung.Close)
	t.Cleanup(hung.CloseClientConnections)

	c.addService("up", hung.URL, "/up")
	_, port, _ := net.SplitHostPort(streams)
	c.must("POST", "/services", form("name", "tcp", "url", "tcp://"+startTCPEcho(t, nil)), 201)
	c.must("POST", "/services/tcp/routes", form("protocols[]", "tcp", "destinations[1].port", port), 201)
	logged := addBatchedHTTPLog(t, c.client)

	for version, client := range n.clientsByVersion(t) {
		arrived.Add(1)
		failed.Go(func() {
			if resp, err := client.Get(client.base + "/up/events"); err == nil {
				t.Errorf("%s: got status %d", version, resp.StatusCode)
				_ = resp.Body.Close()
			}
		})
	}

	tcp, err := dial(t, streams, nil)
	if err != nil {
		t.Fatal(err)
	}
	tcp.readLine()
	arrived.Wait()

	if output, code := startQuit(t, n.name, n.prefix, "quit --timeout 0")(); code != 1 || !strings.Contains(output, "cut off 5 requests") {
		t.Errorf("quit: exit code %d: %s", code, output)
	}
	n.awaitExit(waitTimeout)
	failed.Wait()
	if got := logged.Load(); got != 4 {
		t.Errorf("%d log entries were flushed, want 4", got)
	}
}

// startQuit runs a shutdown command line in the background. wait returns its output and exit code.
func startQuit(t *testing.T, binary, prefix, line string) (wait func() (output string, code int)) {
	t.Helper()
	var output strings.Builder
	command := cli{t: t, name: binary}.command(t.Context(), append(strings.Fields(line), "--prefix", prefix)...)
	command.Stdout = &output
	command.Stderr = &output
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	return func() (string, int) {
		_ = command.Wait()
		return output.String(), command.ProcessState.ExitCode()
	}
}

// Requests that have arrived but are still unread when the shutdown signal comes are served. The test
// covers idle connections of each HTTP version and connections in the accept queue. The request bodies
// are not replayable, so client retries cannot hide a failure.
func TestShutdownServesUnreadRequests(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addHTTP3Node()
	up, _ := startBlockedEventServer(t)
	c.addService("up", up, "/up")
	clients := n.clientsByVersion(t)
	for _, client := range clients {
		_, _ = io.Copy(io.Discard, openEvents(t, client.Client, client.base+"/up").Body)
	}

	n.signal(syscall.SIGSTOP)
	var sent, done sync.WaitGroup
	for version, client := range clients {
		sent.Add(1)
		done.Go(func() {
			body := &notifyingReader{Reader: strings.NewReader("hello"), atEOF: sync.OnceFunc(sent.Done)}
			defer body.atEOF()
			resp, err := client.Post(client.base+"/up", "text/plain", body)
			if err != nil {
				t.Errorf("%s: %v", version, err)
				return
			}
			defer func() { _ = resp.Body.Close() }()
			if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "hello" {
				t.Errorf("%s: got %q, %v", version, got, err)
			}
		})
	}

	var queued []net.Conn
	for i := range 100 {
		address := strings.TrimPrefix(n.base, "http://")
		if i%20 == 0 {
			address = n.tls
		}
		conn, err := dial(t, address, nil)
		if err != nil {
			t.Fatal(err)
		}
		if queued = append(queued, conn); address == n.tls {
			queued[i] = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		}
	}

	for i, conn := range queued {
		done.Go(func() {
			_, _ = io.WriteString(conn, "GET /up HTTP/1.1\r\nHost: example.com\r\n\r\n")
			if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != http.StatusOK {
				t.Errorf("queued connection %d: %v, %v", i, resp, err)
			}
		})
	}

	sent.Wait()
	n.signal(syscall.SIGTERM)
	n.signal(syscall.SIGCONT)
	done.Wait()
	n.awaitExit(waitTimeout)
}

type notifyingReader struct {
	io.Reader
	atEOF func()
}

func (r *notifyingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil {
		r.atEOF()
	}
	return n, err
}
