package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/scripts/e2e/fleet"
	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// clusterTLS returns a TLS configuration with the shared cluster certificate, for either side.
func clusterTLS(c *cluster) *tls.Config {
	c.t.Helper()
	config, err := fleet.TLS(filepath.Join(c.prefix, process.ClusterCert), filepath.Join(c.prefix, process.ClusterKey))
	if err != nil {
		c.t.Fatal(err)
	}
	return config
}

// dialAsNode opens an authenticated stream on which the test can send arbitrary messages.
func dialAsNode(c *cluster) *fleet.Conn {
	c.t.Helper()
	conn, err := fleet.Dial(c.t.Context(), c.clusterAddress, clusterTLS(c), waitTimeout)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(conn.Close)
	return conn
}

func helloRequest(id string) *configv1.SyncRequest {
	hello := fleet.Hello(id, uuid.New().String(), "hostile")
	hello.Features = []string{"zstd"}
	return &configv1.SyncRequest{Message: &configv1.SyncRequest_Hello{Hello: hello}}
}

// awaitStreamEnd reads until the control plane closes the stream, and returns the error.
func awaitStreamEnd(t *testing.T, conn *fleet.Conn) error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		for {
			if _, err := conn.Receive(); err != nil {
				done <- err
				return
			}
		}
	}()
	timer := time.NewTimer(faultDetectionTimeout)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return nil
	}
}

// A node that sends forged, excessive or oversized messages is disconnected or ignored. Other nodes are
// unaffected.
func TestHostileNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")
	before := processResourceUsage(t, c.control.proc.PID())

	position := func(revision uint64) *configv1.Position {
		return &configv1.Position{Lineage: strings.Repeat("a", 32), Generation: 9, Revision: revision, Root: make([]byte, 32)}
	}

	for name, sendMessages := range map[string]func(conn *fleet.Conn) error{
		"huge hello": func(conn *fleet.Conn) error {
			m := helloRequest(uuid.New().String())
			m.GetHello().Hostname = strings.Repeat("h", 8<<20)
			return conn.Send(m)
		},
		"long text": func(conn *fleet.Conn) error {
			m := helloRequest(uuid.New().String())
			m.GetHello().Hostname = strings.Repeat("h", 10_000)
			return conn.Send(m)
		},
		"labels": func(conn *fleet.Conn) error {
			m := helloRequest(uuid.New().String())
			m.GetHello().Labels = map[string]string{}
			for i := range 10_000 {
				m.GetHello().Labels[fmt.Sprint(i)] = "x"
			}
			return conn.Send(m)
		},
		"path as an id": func(conn *fleet.Conn) error { return conn.Send(helloRequest("../../../../etc/passwd")) },
		"no hello":      func(conn *fleet.Conn) error { return conn.Send(&configv1.SyncRequest{}) },
		"short root": func(conn *fleet.Conn) error {
			m := helloRequest(uuid.New().String())
			m.GetHello().Position = &configv1.Position{Root: []byte{1}}
			return conn.Send(m)
		},
		"flood of beats": func(conn *fleet.Conn) error {
			if err := conn.Send(helloRequest(uuid.New().String())); err != nil {
				return err
			}
			report := []byte(`{"balancer":{"troubles":[` + strings.Repeat(`{},`, 10_000) + `{}]}}`)
			for range 100_000 {
				if err := conn.Send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Beat{Beat: &configv1.Beat{Report: report}}}); err != nil {
					return nil
				}
			}
			return nil
		},
	} {
		conn := dialAsNode(c)
		if err := sendMessages(conn); err != nil &&
			!strings.Contains(err.Error(), "closed") && !strings.Contains(err.Error(), "reset") && !strings.Contains(err.Error(), "broken pipe") {
			t.Errorf("%s: %v", name, err)
		}
		if err := awaitStreamEnd(t, conn); err == nil {
			t.Errorf("%s: the stream goes on", name)
		} else {
			t.Logf("%s: %v", name, err)
		}
		conn.Close()
		n.get("/one")
	}

	// X-Sluice-Wait still waits briefly for the node that sent the flood, as for any node that may
	// reconnect.
	r := c.must("POST", "/services/one/routes", form("paths[]", "/alone"), 201, waitForAll)
	if got := r.header.Get("X-Sluice-Applied"); got != "1/1" {
		t.Errorf("X-Sluice-Applied after the flood is %q, want 1/1", got)
	}

	// Forged acks of nonexistent revisions neither unblock waiting writes nor update the node's row.
	id := uuid.New().String()
	conn := dialAsNode(c)
	if err := conn.Send(helloRequest(id)); err != nil {
		t.Fatal(err)
	}
	go func() { // read messages without applying them
		for {
			if _, err := conn.Receive(); err != nil {
				return
			}
		}
	}()

	eventually(t, waitTimeout, func() error {
		if !slices.ContainsFunc(c.get("/clustering/data-planes").list("data"), func(row map[string]any) bool { return row["id"] == id }) {
			return errors.New("the hostile node is not listed")
		}
		return nil
	})

	for i := range uint64(20) {
		for _, state := range []configv1.Ack_State{configv1.Ack_STATE_APPLIED, configv1.Ack_STATE_PERSISTED} {
			p := position(1 << 40)
			p.Revision += i
			if err := conn.Send(&configv1.SyncRequest{
				Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{State: state, Position: p, Serving: p}},
			}); err != nil {
				t.Fatal(err)
			}
		}
	}

	r = c.must("POST", "/services/one/routes", form("paths[]", "/waited"), 201, headers{"X-Sluice-Wait", "all", "X-Sluice-Wait-Timeout", expiringWait})
	if got := r.header.Get("X-Sluice-Applied"); got != "1/2" {
		t.Errorf("X-Sluice-Applied with forged acks is %q, want 1/2", got)
	}
	for _, row := range c.get("/clustering/data-planes").list("data") {
		if row["id"] == id && row["state"] == "applied" {
			t.Errorf("the hostile node is listed as %v", row)
		}
	}

	conn.Close()
	traffic.stopAndCheck()
	if after := processResourceUsage(t, c.control.proc.PID()); after.resident > before.resident+200<<20 {
		t.Errorf("the control plane went from %d MiB to %d MiB", before.resident>>20, after.resident>>20)
	}
}

// fakeControlPlane is a control plane that sends scripted, invalid messages.
type fakeControlPlane struct {
	configv1.UnimplementedSyncServiceServer
	respond func(hello *configv1.Hello, st grpc.BidiStreamingServer[configv1.SyncRequest, configv1.SyncResponse]) error
	acks    chan *configv1.Ack
}

// Sync implements configv1.SyncServiceServer.
func (l *fakeControlPlane) Sync(st grpc.BidiStreamingServer[configv1.SyncRequest, configv1.SyncResponse]) error {
	m, err := st.Recv()
	if err != nil {
		return err
	}
	if err := l.respond(m.GetHello(), st); err != nil {
		return err
	}
	for {
		m, err := st.Recv()
		if err != nil {
			return err
		}
		if m.GetAck() != nil {
			select {
			case l.acks <- m.GetAck():
			default:
			}
		}
	}
}

// A node survives a decompression bomb or an endless snapshot from its control plane, with bounded
// memory and its configuration intact.
func TestDecompressionBomb(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	bomb := z.EncodeAll(make([]byte, 1<<30), nil)
	t.Logf("%d bytes become 1 GiB", len(bomb))
	farAhead := &configv1.Position{Lineage: strings.Repeat("b", 32), Generation: 1, Revision: 77, Root: make([]byte, 32)}

	// The expected error for each case, which shows that the node hit the intended check.
	reported := map[string]string{
		"frame that says so":       "decompressed size of 1073741824 bytes",
		"frame that does not":      "size exceeds",
		"chunk":                    "size exceeds",
		"chunks beyond any number": "2147483648 chunks",
	}

	for name, m := range map[string]*configv1.SyncResponse{
		"frame that says so": {Message: &configv1.SyncResponse_Frame{Frame: &configv1.Frame{
			To: farAhead, Encoding: "zstd", Payload: bomb, RawLength: 1 << 30, RemovalIntended: true,
		}}},
		"frame that does not": {Message: &configv1.SyncResponse_Frame{Frame: &configv1.Frame{
			To: farAhead, Encoding: "zstd", Payload: bomb, RawLength: 1000, RemovalIntended: true,
		}}},
		"chunk": {Message: &configv1.SyncResponse_SnapshotChunk{SnapshotChunk: &configv1.SnapshotChunk{
			To:              farAhead,
			Count:           1,
			Encoding:        "zstd",
			Payload:         bomb,
			RawLength:       1 << 20,
			RemovalIntended: true,
		}}},
		"chunks beyond any number": {Message: &configv1.SyncResponse_SnapshotChunk{SnapshotChunk: &configv1.SnapshotChunk{
			To: farAhead, Count: 1 << 31, RemovalIntended: true,
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			var streamEnded atomic.Bool
			l := &fakeControlPlane{acks: make(chan *configv1.Ack, 100)}
			l.respond = func(hello *configv1.Hello, st grpc.BidiStreamingServer[configv1.SyncRequest, configv1.SyncResponse]) error {
				err := st.Send(&configv1.SyncResponse{Message: &configv1.SyncResponse_Welcome{Welcome: &configv1.Welcome{
					Protocol:       1,
					Plan:           configv1.Welcome_PLAN_SNAPSHOT,
					Head:           farAhead,
					Version:        "0.1.0",
					BeatIntervalMs: 5000,
				}}})
				if f := m.GetFrame(); f != nil {
					f.From = hello.GetPosition() // without a matching base version, the node rejects the message before reading the rest
				}
				if err := errors.Join(err, st.Send(m)); err != nil {
					return err
				}
				context.AfterFunc(st.Context(), func() { streamEnded.Store(true) })
				return nil
			}
			address := startFakeControlPlane(t, c, l)

			before := processResourceUsage(t, n.proc.PID())
			link.Retarget(address)
			traffic := n.startTraffic(t, "/one", "up")
			testkit.WaitFor(t, "the node to get the message and close the stream", streamEnded.Load)
			n.awaitDisconnected(faultDetectionTimeout, reported[name])
			traffic.stopAndCheck()

			if after := processResourceUsage(t, n.proc.PID()); after.resident > before.resident+300<<20 {
				t.Errorf("the node went from %d MiB to %d MiB", before.resident>>20, after.resident>>20)
			}
			if at := n.status.get("/status").text("configuration", "position", "lineage"); at == farAhead.GetLineage() {
				t.Error("the node serves what it was told")
			}
		})
	}

	link.Retarget(c.clusterAddress)
	c.must("POST", "/services/one/routes", form("paths[]", "/after"), 201)
	eventually(t, 3*waitTimeout, func() error { return n.try("GET", "/after", nil).checkStatus(200) }, n.program)
	c.awaitEqualRootHashes()
}

func startFakeControlPlane(t *testing.T, c *cluster, l *fakeControlPlane) string {
	t.Helper()
	config := clusterTLS(c)
	config.ClientAuth = tls.RequireAnyClientCert
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)), grpc.MaxSendMsgSize(64<<20))
	configv1.RegisterSyncServiceServer(server, l)
	listener, err := (&net.ListenConfig{}).Listen(context.WithoutCancel(t.Context()), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}
