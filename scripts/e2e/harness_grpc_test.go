package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/interop"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

func startInteropServer(t *testing.T, o ...grpc.ServerOption) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(o...)
	testgrpc.RegisterTestServiceServer(s, interop.NewTestServer())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.Serve(l)
	}()
	t.Cleanup(func() {
		s.Stop()
		<-done
	})
	return l.Addr().String()
}

// serveAnyGRPCMethod starts a gRPC server with default options.
func serveAnyGRPCMethod(t *testing.T, handler grpc.StreamHandler) (address string) {
	listener := listenOnLoopback(t)
	server := grpc.NewServer(grpc.UnknownServiceHandler(handler))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// grpcClient routes the gRPC interop service to upstream, and returns a client that calls it through n.
func (c *cluster) grpcClient(t *testing.T, n *node, upstream string) testgrpc.TestServiceClient {
	t.Helper()
	c.must("PUT", "/services/grpc", object{"url": "grpc://" + upstream}, 200)
	c.must("PUT", "/services/grpc/routes/grpc", object{
		"protocols":  []string{"grpcs"},
		"paths":      []string{"/grpc.testing"},
		"strip_path": false,
	}, 200, waitForAll)
	conn, err := grpc.NewClient(n.tls, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return testgrpc.NewTestServiceClient(conn)
}

// grpcTargetEnv names the environment variable that makes the test binary run as the interop client, which
// needs its own process because it exits on failure. The value is host:port, followed by tlsSuffix for
// TLS.
const grpcTargetEnv, tlsSuffix = "SLUICE_E2E_GRPC", "+tls"

// interopSuccessLine is the interop client's last line of output on success.
const interopSuccessLine = "all cases passed"

// interopClient runs the cases of the gRPC interop client.
func interopClient(target string) error {
	security := insecure.NewCredentials()
	if n := len(target) - len(tlsSuffix); target[n:] == tlsSuffix {
		target = target[:n]
		security = credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})
	}

	cc, err := grpc.NewClient(target, grpc.WithTransportCredentials(security))
	if err != nil {
		return err
	}
	defer func() { _ = cc.Close() }()
	client := testgrpc.NewTestServiceClient(cc)

	for _, test := range []struct {
		name string
		run  func(ctx context.Context)
	}{
		{"empty_unary", func(ctx context.Context) { interop.DoEmptyUnaryCall(ctx, client) }},
		{"large_unary", func(ctx context.Context) { interop.DoLargeUnaryCall(ctx, client) }},
		{"client_streaming", func(ctx context.Context) { interop.DoClientStreaming(ctx, client) }},
		{"server_streaming", func(ctx context.Context) { interop.DoServerStreaming(ctx, client) }},
		{"ping_pong", func(ctx context.Context) { interop.DoPingPong(ctx, client) }},
		{"empty_stream", func(ctx context.Context) { interop.DoEmptyStream(ctx, client) }},
		{"timeout_on_sleeping_server", func(ctx context.Context) { interop.DoTimeoutOnSleepingServer(ctx, client) }},
		{"cancel_after_begin", func(ctx context.Context) { cancelAfterBegin(ctx, client) }},
		{"cancel_after_first_response", func(ctx context.Context) { interop.DoCancelAfterFirstResponse(ctx, client) }},
		{"custom_metadata", func(ctx context.Context) { interop.DoCustomMetadata(ctx, client) }},
		{"status_code_and_message", func(ctx context.Context) { interop.DoStatusCodeAndMessage(ctx, client) }},
		{"special_status_message", func(ctx context.Context) { interop.DoSpecialStatusMessage(ctx, client) }},
		{"unimplemented_method", func(context.Context) { interop.DoUnimplementedMethod(context.Background(), cc) }},
		{"unimplemented_service", func(ctx context.Context) {
			interop.DoUnimplementedService(ctx, testgrpc.NewUnimplementedServiceClient(cc))
		}},
	} {
		_, _ = fmt.Fprintln(os.Stdout, "case", test.name)
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		test.run(ctx)
		cancel()
	}

	_, _ = fmt.Fprintln(os.Stdout, interopSuccessLine)
	return nil
}

// cancelAfterBegin replaces interop.DoCancelAfterBegin, which half-closes the stream after it cancels the call.
// The server then responds with OK, and that response can overtake the cancellation, even without a proxy.
// Like the other cases, it exits on failure.
func cancelAfterBegin(ctx context.Context, client testgrpc.TestServiceClient) {
	ctx, cancel := context.WithCancel(ctx)
	stream, err := client.StreamingInputCall(ctx)
	cancel()
	if err != nil {
		grpclog.Fatalf("StreamingInputCall() = %v, want no error", err)
	}

	err = stream.RecvMsg(&testgrpc.StreamingInputCallResponse{})
	if status.Code(err) != codes.Canceled {
		grpclog.Fatalf("RecvMsg() = %v, want the code Canceled", err)
	}
}
