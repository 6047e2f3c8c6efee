package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// longCall is a call that carries evenly spaced messages in one direction.
type longCall struct {
	name     string
	protocol string // of the upstream
	// quiet calls have one message, at their end, and a read timeout of an hour. The others have default timeouts.
	quiet bool
	serve func(t *testing.T, schedule callSchedule) (address string)
	// call returns the number of messages that were delivered.
	call func(ctx context.Context, url string, schedule callSchedule) (int, error)
}

var longCalls = []longCall{
	{name: "grpc-subscription", protocol: "grpc", serve: serveGRPCFeed, call: readGRPCFeed(true)},
	{name: "grpc-quiet-subscription", protocol: "grpc", quiet: true, serve: serveGRPCFeed, call: readGRPCFeed(true)},
	{name: "grpc-server-stream", protocol: "grpc", serve: serveGRPCFeed, call: readGRPCFeed(false)},
	{name: "grpc-quiet-call", protocol: "grpc", quiet: true, serve: serveGRPCFeed, call: readGRPCFeed(false)},
	{name: "websocket-download", protocol: "http", serve: serveWebSocketFeed, call: readWebSocketFeed},
	{name: "websocket-upload", protocol: "http", serve: serveWebSocketSink, call: writeWebSocketFeed},
	{name: "websocket-quiet", protocol: "http", quiet: true, serve: serveWebSocketFeed, call: readWebSocketFeed},
	{name: "events-http1", protocol: "http", serve: serveEventFeed, call: readEventFeed(false)},
	{name: "events-http2", protocol: "http", serve: serveEventFeed, call: readEventFeed(true)},
	{name: "events-quiet", protocol: "http", quiet: true, serve: serveEventFeed, call: readEventFeed(true)},
}

// Calls that last five minutes, longer than every default timeout, complete through Sluice as through nginx.
func TestLongCalls(t *testing.T) {
	if os.Getenv("LONG_CALLS") == "" {
		t.Skip("make long-calls-test runs it")
	}
	c := newCluster(t, 1)
	locations := ""
	for _, call := range longCalls {
		// Each call has its own server, so that no other call's traffic keeps its connection alive.
		url := call.protocol + "://" + call.serve(t, call.schedule())
		service := object{"name": call.name, "url": url}
		if call.quiet {
			service["read_timeout"] = time.Hour.Milliseconds()
		}
		c.must("POST", "/services", service, 201)
		route := form("protocols[]", call.protocol+"s", "paths[]", "/"+call.name, "strip_path", "false")
		c.must("POST", "/services/"+call.name+"/routes", route, 201, waitForAll)
		locations += call.nginxLocation(url)
	}
	nginx := process.FreeAddress()
	startNginx(t, nginxBlocks{"proxy": "listen " + nginx + " ssl http2; " + locations}, "proxy", newEcho(t, "up").address())

	ctx, cancel := context.WithTimeout(t.Context(), 2*longCallTime)
	defer cancel()
	var calls sync.WaitGroup
	for proxy, address := range map[string]string{"Sluice": c.nodes[0].tls, "nginx": nginx} {
		for _, call := range longCalls {
			calls.Go(func() {
				schedule := call.schedule()
				began := time.Now()
				got, err := call.call(ctx, "https://"+address+"/"+call.name, schedule)
				result := fmt.Sprintf("%s through %s: %d of %d messages in %.0fs", call.name, proxy, got, schedule.messages, time.Since(began).Seconds())
				if err != nil || got != schedule.messages {
					t.Errorf("%s: %v", result, err)
					return
				}
				t.Log(result)
			})
		}
	}
	calls.Wait()
}

func (c longCall) nginxLocation(url string) string {
	directives := "grpc_pass " + url + ";"
	if c.protocol == "http" {
		directives = "proxy_pass " + url + `; proxy_http_version 1.1; proxy_buffering off;
			proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;`
	}
	if c.quiet {
		// Unlike Sluice, nginx applies its body timeout to a quiet stream whose response has started.
		directives += " grpc_read_timeout 1h; proxy_read_timeout 1h; client_body_timeout 1h;"
	}
	return "location /" + c.name + " { " + directives + " }\n"
}

const longCallTime = 5 * time.Minute

// callSchedule spreads messages over longCallTime.
type callSchedule struct{ messages int }

func (c longCall) schedule() callSchedule {
	if c.quiet {
		return callSchedule{messages: 1}
	}
	return callSchedule{messages: 30}
}

func (s callSchedule) run(ctx context.Context, send func() error) error {
	ticker := time.NewTicker(longCallTime / time.Duration(s.messages))
	defer ticker.Stop()
	for range s.messages {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := send(); err != nil {
			return err
		}
	}
	return nil
}

func serveGRPCFeed(t *testing.T, schedule callSchedule) string {
	return serveAnyGRPCMethod(t, func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		if method, _ := grpc.MethodFromServerStream(stream); path.Base(method) == "Subscribe" {
			if err := stream.SendHeader(nil); err != nil {
				return err
			}
		}
		return schedule.run(stream.Context(), func() error { return stream.SendMsg(&emptypb.Empty{}) })
	})
}

// readGRPCFeed sends one message and then only listens. A subscriber keeps its side of the stream open, and
// gets the response headers at once.
func readGRPCFeed(subscribe bool) func(context.Context, string, callSchedule) (int, error) {
	return func(ctx context.Context, url string, _ callSchedule) (int, error) {
		address, service, _ := strings.Cut(strings.TrimPrefix(url, "https://"), "/")
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }()

		method := "Call"
		if subscribe {
			method = "Subscribe"
		}
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: subscribe}, "/"+service+"/"+method)
		if err != nil {
			return 0, err
		}
		if err := stream.SendMsg(&emptypb.Empty{}); err != nil {
			return 0, err
		}

		for count := 0; ; count++ {
			err := stream.RecvMsg(&emptypb.Empty{})
			if errors.Is(err, io.EOF) {
				return count, nil
			}
			if err != nil {
				return count, err
			}
		}
	}
}

// longCallClient returns a client with its own connection and no timeout.
func longCallClient(http2 bool) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: http2}}
}

// serveWebSocketCall closes each WebSocket normally if serve succeeds.
func serveWebSocketCall(t *testing.T, serve func(*websocket.Conn) error) string {
	return serveUntilCleanup(t, func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer func() { _ = conn.CloseNow() }()
		if err := serve(conn); err == nil {
			_ = conn.Close(websocket.StatusNormalClosure, "")
		}
	})
}

func (s callSchedule) writeTo(ctx context.Context, conn *websocket.Conn) error {
	return s.run(ctx, func() error { return conn.Write(ctx, websocket.MessageText, []byte("x")) })
}

func serveWebSocketFeed(t *testing.T, schedule callSchedule) string {
	return serveWebSocketCall(t, func(conn *websocket.Conn) error { return schedule.writeTo(t.Context(), conn) })
}

// serveWebSocketSink is silent until all messages have arrived, and then returns them.
func serveWebSocketSink(t *testing.T, schedule callSchedule) string {
	return serveWebSocketCall(t, func(conn *websocket.Conn) error {
		messages := make([]byte, schedule.messages)
		if _, err := io.ReadFull(websocket.NetConn(t.Context(), conn, websocket.MessageText), messages); err != nil {
			return err
		}
		return conn.Write(t.Context(), websocket.MessageText, messages)
	})
}

func readWebSocketFeed(ctx context.Context, url string, _ callSchedule) (int, error) {
	return callWebSocket(ctx, url, func(context.Context, *websocket.Conn) error { return nil })
}

func writeWebSocketFeed(ctx context.Context, url string, schedule callSchedule) (int, error) {
	return callWebSocket(ctx, url, schedule.writeTo)
}

// callWebSocket calls write, and then counts the bytes that arrive until the server closes the WebSocket.
func callWebSocket(ctx context.Context, url string, write func(context.Context, *websocket.Conn) error) (int, error) {
	conn, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: longCallClient(false)})
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.CloseNow() }()
	if err := write(ctx, conn); err != nil {
		return 0, err
	}
	data, err := io.ReadAll(websocket.NetConn(ctx, conn, websocket.MessageText))
	return len(data), err
}

const feedEvent = "data: x\n\n"

func serveEventFeed(t *testing.T, schedule callSchedule) string {
	return serveUntilCleanup(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		controller := http.NewResponseController(w)
		_ = controller.Flush()
		_ = schedule.run(r.Context(), func() error {
			_, _ = io.WriteString(w, feedEvent)
			return controller.Flush()
		})
	})
}

func readEventFeed(http2 bool) func(context.Context, string, callSchedule) (int, error) {
	return func(ctx context.Context, url string, _ callSchedule) (int, error) {
		request, err := http.NewRequestWithContext(ctx, "GET", url, nil)
		if err != nil {
			return 0, err
		}
		reply, err := longCallClient(http2).Do(request)
		if err != nil {
			return 0, err
		}
		defer func() { _ = reply.Body.Close() }()
		body, err := io.ReadAll(reply.Body)
		return strings.Count(string(body), feedEvent), err
	}
}
