package rpc_test

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

func TestOversizedHelloMessage(t *testing.T) {
	p := startPlane(t)
	h := hello("n")
	for i := range 10_000 {
		h.Plugins = append(h.Plugins, &configv1.Plugin{Name: fmt.Sprint("plugin", i), SchemaHash: make([]byte, 32)})
	}
	n := p.connect(h)
	if _, err := n.stream.Recv(); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "bytes") {
		t.Errorf("a hello of half a megabyte: %v", err)
	}
	h = hello("n")
	h.Hostname = strings.Repeat("x", 8<<20)
	n = p.connect(h)
	if _, err := n.stream.Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a hello of 8 MiB: %v", err)
	}
	if rows := p.nodes.Nodes(); len(rows) != 0 {
		t.Errorf("refused nodes are listed: %v", rows)
	}
}

// A node that floods the stream is disconnected, and other nodes are served meanwhile.
func TestFloodingNodeIsDisconnected(t *testing.T) {
	withSynctestPlane(t, func(t *testing.T, p *testPlane) {
		p.put("a")
		good := p.connect(hello("good"))
		good.recv()
		to, _ := good.apply()
		good.ack(configv1.Ack_STATE_APPLIED, to)

		bad := p.connect(hello("bad"))
		bad.recv()
		ended := make(chan error, 1)
		go func() {
			for {
				if _, err := bad.stream.Recv(); err != nil {
					ended <- err
					return
				}
			}
		}()

		sent := 0
		for sent < 200_000 && bad.stream.Send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Beat{Beat: &configv1.Beat{}}}) == nil {
			sent++
		}
		if err := <-ended; status.Code(err) != codes.ResourceExhausted {
			t.Errorf("after %d words: %v", sent, err)
		}

		head := p.put("b")
		if to, _ := good.apply(); to.GetRevision() != head.Revision {
			t.Errorf("the other node got revision %d", to.GetRevision())
		}
	})
}

// A node that claims a future position neither satisfies nor blocks a wait.
func TestForgedPositionsAreIgnored(t *testing.T) {
	for name, lie := range map[string]func(n *node, future *configv1.Position){
		"applied": func(n *node, future *configv1.Position) { n.ack(configv1.Ack_STATE_APPLIED, future) },
		"diverged": func(n *node, future *configv1.Position) {
			n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{
				Ack: &configv1.Ack{State: configv1.Ack_STATE_DIVERGED, Position: future, Serving: future},
			}})
		},
		"short": func(n *node, future *configv1.Position) {
			n.ack(configv1.Ack_STATE_APPLIED, &configv1.Position{Revision: future.GetRevision(), Root: future.GetRoot()[:8]})
		},
		"inventory": func(n *node, future *configv1.Position) {
			n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{Position: future, Last: true}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSynctestPlane(t, func(t *testing.T, p *testPlane) {
				head := p.put("a")
				n := p.connect(helloWithFeatures("n"))
				n.recv()
				n.apply()

				future := toProto(head)
				future.Revision += 100
				lie(n, future)

				spec, err := nodelist.ParseWaitSpec("all")
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				if r, err := p.nodes.Wait(ctx, head, spec); err == nil {
					t.Errorf("a made-up position counts: %+v", r)
				}
			})
		})
	}

	// A node that connects ahead of the store must not satisfy a wait either, once the store reaches
	// the same revision with different writes.
	withSynctestPlane(t, func(t *testing.T, p *testPlane) {
		head := p.put("a")
		h := helloWithFeatures("n")
		h.Position = toProto(head)
		h.Position.Revision++
		n := p.connect(h)
		n.recv()

		head = p.put("b")
		spec, err := nodelist.ParseWaitSpec("all")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if r, err := p.nodes.Wait(ctx, head, spec); err == nil {
			t.Errorf("another configuration of the same revision counts: %+v", r)
		}
	})
}

// slowConn stops reading once slow is set, until end is closed.
type slowConn struct {
	net.Conn

	slow *atomic.Bool
	end  <-chan struct{}
}

func (c *slowConn) Read(b []byte) (int, error) {
	if c.slow.Load() {
		<-c.end
	}
	return c.Conn.Read(b)
}

// The server does not buffer unread data per node.
func TestSlowReadersAreNotBuffered(t *testing.T) {
	p := startPlane(t)
	p.put(serviceNames(6000)...) // 3 MB
	const fleet = 12

	slow, end := &atomic.Bool{}, make(chan struct{})
	var conns []*grpc.ClientConn
	var ends []context.CancelFunc
	for i := range fleet {
		conn, err := grpc.NewClient(p.address, grpc.WithTransportCredentials(credentials.NewTLS(p.identity.Client(""))), grpc.WithNoProxy(),
			grpc.WithReadBufferSize(0),
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
				c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
				if err != nil {
					return nil, err
				}
				return &slowConn{c, slow, end}, nil
			}))
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)

		ctx, cancel := context.WithCancel(t.Context())
		ends = append(ends, cancel)
		stream, err := configv1.NewSyncServiceClient(conn).Sync(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.Send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Hello{Hello: hello(fmt.Sprint("slow", i))}}); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
	}

	slow.Store(true)
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}

	before := heap()
	for i := range 100 {
		p.put(fmt.Sprint("change", i))
	}
	grown := int64(heap()) - int64(before)
	// The limit includes the shared frame cache.
	if grown > fleet*(256<<10)+(8<<20) {
		t.Errorf("%d slow readers have %d bytes kept for them", fleet, grown)
	}
	t.Logf("heap grows by %d KiB with %d slow readers of 3 MB and 100 changes", grown>>10, fleet)

	// A node that reads is still served.
	fast := p.connect(hello("fast"))
	fast.recv()
	head, err := p.store.Position()
	if err != nil {
		t.Fatal(err)
	}
	for to, _ := fast.apply(); ; to, _ = fast.apply() {
		fast.ack(configv1.Ack_STATE_APPLIED, to)
		if to.GetRevision() == head.Revision {
			break
		}
	}
	fast.assertRoot(head)

	for _, cancel := range ends {
		cancel()
	}
	close(end)
	var wait sync.WaitGroup
	for _, conn := range conns {
		wait.Go(func() { _ = conn.Close() })
	}
	wait.Wait()
}

// A rejected position is not sent again, however often the node reconnects, and the errors stay
// visible.
func TestPositionRejectedInHelloIsNotResent(t *testing.T) {
	p := startPlane(t)
	then := p.put("a")
	head := p.put("bad")
	for range 3 {
		h := helloWithFeatures("n")
		h.Position, h.Refused = toProto(then), toProto(head)
		h.Refusals = []*configv1.EntityError{{Kind: "services", Id: id("bad"), Name: "bad", Field: "host", Message: "no such thing"}}
		n := p.connect(h)
		n.recv()
		row := p.nodes.Nodes()[0].JSON()
		if row["state"] != "refused" || !strings.Contains(fmt.Sprint(row["refused"]), "no such thing") {
			t.Errorf("row %v", row)
		}

		if err := n.stream.CloseSend(); err != nil {
			t.Fatal(err)
		}
		if m, err := n.stream.Recv(); err == nil && m.GetBeat() == nil {
			t.Errorf("it was sent %v", m)
		}
	}

	h := helloWithFeatures("n")
	h.Position, h.Refused = toProto(then), toProto(head)
	n := p.connect(h)
	n.recv()
	n.preload("a")

	head = p.put("good")
	if to, _ := n.apply(); to.GetRevision() != head.Revision {
		t.Errorf("got revision %d, want the next change", to.GetRevision())
	}
	n.assertRoot(head)
}
