package rpc_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/cluster/roothash"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// helloWithFeatures returns the hello of a node that supports all features.
func helloWithFeatures(name string) *configv1.Hello {
	h := hello(name)
	h.Features = []string{"zstd", "zstd-1", "repair", "manifest", "parts", "short"}
	return h
}

func toProto(p store.Position) *configv1.Position {
	return &configv1.Position{Lineage: p.Lineage, Generation: p.Generation, Revision: p.Revision, Root: p.Root[:]}
}

// shortHash returns the short hash of a service.
func shortHash(id, body string) uint64 {
	h := roothash.Entity("services", id, []byte(body))
	return h.Short()
}

// sendInventory responds to the hash queries of a repair and returns the number of buckets requested.
func (n *node) sendInventory(at *configv1.Position) (buckets int) {
	n.t.Helper()
	if q := n.recv().GetInventoryQuery(); q == nil || len(q.GetBuckets()) != 0 {
		n.t.Fatalf("instead of a query for all buckets: %v", q)
	}

	sums := make([]uint64, roothash.Buckets)
	for id, b := range n.services {
		sums[roothash.BucketOf("services", id)] += shortHash(id, b)
	}
	var all []byte
	for _, s := range sums {
		all = binary.LittleEndian.AppendUint64(all, s)
	}
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{Position: at, BucketHashes: all, Last: true}}})

	q := n.recv().GetInventoryQuery()
	if q == nil {
		n.t.Fatal("no query for buckets")
	}
	for i, number := range q.GetBuckets() {
		e := &configv1.BucketEntities{Bucket: number}
		for id, b := range n.services {
			if roothash.BucketOf("services", id) == int(number) {
				e.Hashes = binary.LittleEndian.AppendUint64(e.Hashes, shortHash(id, b))
			}
		}
		n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{
			Position: at, Entities: []*configv1.BucketEntities{e}, Last: i == len(q.GetBuckets())-1,
		}}})
	}
	return len(q.GetBuckets())
}

// applyRepair receives and applies a repair, as one frame or in parts.
func (n *node) applyRepair() (f *configv1.Frame) {
	n.t.Helper()
	by := map[uint64]string{}
	for id, b := range n.services {
		by[shortHash(id, b)] = id
	}

	for {
		m := n.recv()
		if f = m.GetFrame(); f == nil {
			c := m.GetSnapshotChunk()
			if c.GetFrom() == nil {
				n.t.Fatalf("neither a frame nor its parts: %v", m)
			}
			f = &configv1.Frame{
				From:     c.GetFrom(),
				To:       c.GetTo(),
				Changes:  c.GetChanges(),
				Encoding: c.GetEncoding(),
				Payload:  c.GetPayload(),
				Dropped:  c.GetDropped(),
			}
		}

		for b := f.GetDropped(); len(b) >= 8; b = b[8:] {
			id, has := by[binary.LittleEndian.Uint64(b)]
			if !has {
				n.t.Error("something is dropped that the node does not have")
			}
			delete(n.services, id)
		}

		n.applyChanges(f.GetChanges(), f.GetEncoding(), f.GetPayload())
		if c := m.GetSnapshotChunk(); c == nil || c.GetIndex() == c.GetCount()-1 {
			return f
		}
	}
}

func serviceNames(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprint("s", i)
	}
	return out
}

// preload adds the named services to the node's configuration.
func (n *node) preload(list ...string) {
	for _, name := range list {
		n.services[id(name)] = string(body(name))
	}
}

func TestRepairSendsWhatDiffers(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(5000)...)
	h := hello("n")
	h.Features = []string{"repair"} // no compression, so that the test can inspect the frames
	h.Position = toProto(head)
	h.Position.Root = make([]byte, 32)
	n := p.connect(h)
	if w := n.recv().GetWelcome(); w.GetPlan() != configv1.Welcome_PLAN_REPAIR {
		t.Fatalf("welcome %v", w)
	}

	n.preload(serviceNames(5000)...)
	n.services[id("s7")] = "flipped"
	delete(n.services, id("s8"))
	n.services[id("nobody")] = "made up"

	before := n.bytesReceived + n.bytesSent
	if buckets := n.sendInventory(h.GetPosition()); buckets == 0 || buckets > 3 {
		t.Errorf("%d buckets were asked for", buckets)
	}

	f := n.applyRepair()
	n.assertRoot(head)
	if len(f.GetChanges()) != 2 || len(f.GetDropped()) != 16 {
		t.Errorf("%d changes and %d bytes dropped, want the 2 entities that it lacks and 2 that it must not have", len(f.GetChanges()), len(f.GetDropped()))
	}
	if used := n.bytesReceived + n.bytesSent - before; used > 16<<10 {
		t.Errorf("the repair takes %d bytes, want at most 16 KiB", used)
	} else {
		t.Logf("the repair takes %d bytes", used)
	}
	n.ack(configv1.Ack_STATE_APPLIED, toProto(head))

	// After the repair, the node gets ordinary deltas.
	head = p.put("more")
	if to, whole := n.apply(); whole || to.GetRevision() != head.Revision {
		t.Errorf("after the repair: revision %d, whole %v", to.GetRevision(), whole)
	}
	n.assertRoot(head)
}

// A node whose revision is no longer in the change log receives only the entities that differ,
// including changes made during the comparison.
func TestRepairAfterLogCompaction(t *testing.T) {
	p := startPlaneWith(t, bolt.Options{LogRevisions: 10})
	then := p.put(serviceNames(3000)...)
	for i := range 90 {
		p.put(fmt.Sprint("late", i))
	}
	p.remove("s3")
	h := helloWithFeatures("n")
	h.Position = toProto(then)
	n := p.connect(h)
	if w := n.recv().GetWelcome(); w.GetPlan() != configv1.Welcome_PLAN_REPAIR {
		t.Fatalf("welcome %v", w)
	}
	n.preload(serviceNames(3000)...)
	head := p.put("meanwhile")
	n.sendInventory(h.GetPosition())
	f := n.applyRepair()
	if f.GetFrom().GetRevision() != then.Revision || f.GetTo().GetRevision() != head.Revision {
		t.Errorf("from %v to %v", f.GetFrom(), f.GetTo())
	}
	n.assertRoot(head)
}

// Writes between the two inventory queries are included in the repair.
func TestChangesDuringARepair(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(500)...)
	h := helloWithFeatures("n")
	h.Position = toProto(head)
	h.Position.Root = make([]byte, 32)
	n := p.connect(h)
	n.recv()

	n.preload(serviceNames(500)...)
	n.services[id("s7")] = "flipped"
	n.recv()

	sums := make([]byte, 0, 8*roothash.Buckets)
	tree := roothash.New()
	for id, b := range n.services {
		tree.Put("services", id, []byte(b))
	}
	for _, s := range tree.BucketHashes() {
		sums = binary.LittleEndian.AppendUint64(sums, uint64(s))
	}

	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{
		Inventory: &configv1.Inventory{Position: h.GetPosition(), BucketHashes: sums, Last: true},
	}})
	q := n.recv().GetInventoryQuery()
	if len(q.GetBuckets()) != 1 {
		t.Fatalf("query %v", q)
	}

	p.put("x1", "x2")
	p.remove("s9")
	head = p.remove("x1")

	e := &configv1.BucketEntities{Bucket: q.GetBuckets()[0]}
	for id, b := range n.services {
		if roothash.BucketOf("services", id) == int(e.GetBucket()) {
			e.Hashes = binary.LittleEndian.AppendUint64(e.Hashes, shortHash(id, b))
		}
	}
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{
		Inventory: &configv1.Inventory{Position: h.GetPosition(), Entities: []*configv1.BucketEntities{e}, Last: true},
	}})

	n.applyRepair()
	n.assertRoot(head)
}

// Recovery escalates from a repair to a snapshot, and then waits for the next change.
func TestFailedRepairEscalates(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(300)...)
	h := helloWithFeatures("n")
	h.Position = toProto(head)
	n := p.connect(h)
	if w := n.recv().GetWelcome(); w.GetPlan() != configv1.Welcome_PLAN_UP_TO_DATE {
		t.Fatalf("welcome %v", w)
	}

	n.preload(serviceNames(300)...)
	n.services[id("s1")] = "flipped"
	corrupt := toProto(head)
	corrupt.Root = make([]byte, 32)

	// The node detects the divergence itself.
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{
		Ack: &configv1.Ack{State: configv1.Ack_STATE_DIVERGED, Position: corrupt, Serving: corrupt},
	}})
	n.sendInventory(corrupt)
	f := n.applyRepair()
	n.assertRoot(head)

	n.ack(configv1.Ack_STATE_DIVERGED, f.GetTo())
	if to, whole := n.receiveSnapshot(nil); !whole || to.GetRevision() != head.Revision {
		t.Errorf("after a repair that did not help: revision %d, whole %v", to.GetRevision(), whole)
	}

	n.ack(configv1.Ack_STATE_DIVERGED, toProto(head))
	head = p.put("next")
	if to, _ := n.receiveSnapshot(nil); to.GetRevision() != head.Revision {
		t.Errorf("after a snapshot that did not help: revision %d, want the next one, %d", to.GetRevision(), head.Revision)
	}
}

// A cached snapshot is not sent to a node that serves a later position.
func TestSnapshotNeverMovesNodeBackwards(t *testing.T) {
	p := startPlane(t)
	p.put(serviceNames(3000)...)
	h := hello("early")
	h.Features = []string{"manifest"}
	early := p.connect(h)
	early.recv()
	early.receiveSnapshot(nil)
	head := p.put("more")
	h = hello("late")
	h.Features = []string{"manifest"}
	h.Position = toProto(head)
	late := p.connect(h)
	if w := late.recv().GetWelcome(); w.GetPlan() != configv1.Welcome_PLAN_UP_TO_DATE {
		t.Fatalf("welcome %v", w)
	}
	ill := toProto(head)
	ill.Root = make([]byte, 32)
	late.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{State: configv1.Ack_STATE_DIVERGED, Position: ill, Serving: ill}}})
	if to, _ := late.receiveSnapshot(nil); to.GetRevision() < head.Revision {
		t.Errorf("the snapshot is of revision %d, the node serves %d", to.GetRevision(), head.Revision)
	}
	late.assertRoot(head)
}

// receiveSnapshot receives and applies a snapshot. The held map has the chunks that the node already
// has, by checksum.
func (n *node) receiveSnapshot(held map[string][]*configv1.Change) (to *configv1.Position, whole bool) {
	n.t.Helper()
	m := n.recv().GetManifest()
	if m == nil {
		n.t.Fatal("no manifest")
	}
	bits := make([]byte, (len(m.GetChunks())+7)/8)
	for i, c := range m.GetChunks() {
		if held[string(c.GetChecksum())] != nil {
			bits[i/8] |= 1 << (i % 8)
		}
	}
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{HeldChunks: bits, Last: true}}})
	clear(n.services)
	for i := 0; ; i++ {
		c := n.recv().GetSnapshotChunk()
		if c == nil {
			n.t.Fatal("no chunk")
		}
		for ; i < int(c.GetIndex()); i++ {
			n.applyChanges(held[string(m.GetChunks()[i].GetChecksum())], "", nil)
		}
		n.applyChanges(c.GetChanges(), c.GetEncoding(), c.GetPayload())
		if c.GetIndex() == c.GetCount()-1 {
			return c.GetTo(), true
		}
	}
}

// Chunks that a node already has are not sent again, even if part of the configuration has changed
// since.
func TestSnapshotResumesAfterInterruption(t *testing.T) {
	p := startPlane(t)
	p.put(serviceNames(3000)...)
	h := hello("n")
	h.Features = []string{"manifest"}
	n := p.connect(h)
	n.recv()

	m := n.recv().GetManifest()
	if len(m.GetChunks()) < 20 {
		t.Fatalf("%d chunks", len(m.GetChunks()))
	}
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{Last: true}}})

	held := map[string][]*configv1.Change{}
	half := len(m.GetChunks()) / 2
	for range half {
		c := n.recv().GetSnapshotChunk()
		held[string(c.GetChecksum())] = c.GetChanges()
	}
	if err := n.stream.CloseSend(); err != nil {
		t.Fatal(err)
	}

	head := p.put("s17", "one more") // s17 is unchanged
	again := p.connect(h)
	again.recv()
	before := again.bytesReceived

	// The snapshot may be the cached one, followed by a delta.
	for to, _ := again.receiveSnapshot(held); ; to, _ = again.apply() {
		again.ack(configv1.Ack_STATE_APPLIED, to)
		if to.GetRevision() == head.Revision {
			break
		}
	}
	again.assertRoot(head)

	whole := 0
	for id, b := range again.services {
		whole += len(id) + len(b)
	}
	if got := again.bytesReceived - before; got > whole*7/10 {
		t.Errorf("%d bytes were sent of %d although the node had half of the chunks", got, whole)
	}
}

// A change leaves most chunks unchanged.
func TestContentDefinedChunking(t *testing.T) {
	testkit.Integration(t)
	withSynctestPlane(t, func(t *testing.T, p *testPlane) {
		p.put(serviceNames(4000)...)

		sums := func(name string) map[string]bool {
			h := hello(name)
			h.Features = []string{"manifest"}
			n := p.connect(h)
			n.recv()
			out := map[string]bool{}
			for _, c := range n.recv().GetManifest().GetChunks() {
				out[string(c.GetChecksum())] = true
			}
			return out
		}

		before := sums("a")
		p.remove("s5")
		p.put("new 1", "new 2")

		// The cached snapshot is reused briefly; a node that rejected it gets a new one.
		_, err := p.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
			for i := range 1100 {
				if err := tx.Put("routes", fmt.Sprintf("%05d", i), []byte(`{}`), nil); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 1001 {
			p.put("again")
			p.remove("again")
		}

		after := sums("b")
		same := 0
		for sum := range maps.Keys(before) {
			if after[sum] {
				same++
			}
		}
		if len(before) < 50 || same < len(before)*8/10 {
			t.Errorf("%d of %d chunks are the same after three changes, there are %d now", same, len(before), len(after))
		}
	})
}

// A large delta is split so that no message comes near the gRPC message size limit.
func TestLargeDeltaComesInParts(t *testing.T) {
	p := startPlane(t)
	then := p.put(serviceNames(4000)...)
	h := hello("n")
	h.Features = []string{"parts"}
	h.Position = toProto(then)
	n := p.connect(h)
	if w := n.recv().GetWelcome(); w.GetPlan() != configv1.Welcome_PLAN_UP_TO_DATE {
		t.Fatalf("welcome %v", w)
	}

	n.preload(serviceNames(4000)...)
	more := serviceNames(5000)[4000:]
	head := p.put(more...)

	for {
		c := n.recv().GetSnapshotChunk()
		if c == nil || c.GetFrom().GetRevision() != then.Revision || c.GetTo().GetRevision() != head.Revision {
			t.Fatalf("chunk from %v to %v", c.GetFrom(), c.GetTo())
		}
		n.applyChanges(c.GetChanges(), "", nil)
		if c.GetCount() < 10 {
			t.Fatalf("%d parts", c.GetCount())
		}
		if c.GetIndex() == c.GetCount()-1 {
			break
		}
	}
	n.assertRoot(head)
	n.ack(configv1.Ack_STATE_APPLIED, toProto(head))

	// A change to most entities is sent as a snapshot.
	all := serviceNames(5000)
	head, err := p.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
		for _, name := range all[:2000] {
			if err := tx.Put("services", id(name), body(name+"!"), nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if to, whole := n.apply(); !whole || to.GetRevision() != head.Revision {
		t.Errorf("revision %d, whole %v", to.GetRevision(), whole)
	}
	n.assertRoot(head)
}

// Snapshots for many empty nodes are queued, and every node eventually gets one.
func TestSnapshotsAreQueued(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(1000)...)
	const fleet = 24
	nodes := make([]*node, fleet)
	var places []uint32
	for i := range nodes {
		h := hello(fmt.Sprint("n", i))
		h.Features = []string{"manifest"}
		nodes[i] = p.connect(h)
		switch w := nodes[i].recv().GetWelcome(); w.GetPlan() {
		case configv1.Welcome_PLAN_SNAPSHOT:
		case configv1.Welcome_PLAN_HELD:
			places = append(places, w.GetPlace())
		default:
			t.Errorf("welcome %v", w)
		}
	}
	if !slices.Equal(places, []uint32{1, 2, 3, 4, 5, 6, 7, 8}) {
		t.Fatalf("places %v, want 16 nodes at a time and the others in order", places)
	}
	for _, n := range nodes {
		to, _ := n.receiveSnapshot(nil)
		n.assertRoot(head)
		n.ack(configv1.Ack_STATE_APPLIED, to)
	}
}

// The bytes sent in both directions for one route change stay within a limit. HTTP/2 and TLS overhead
// is not counted.
func TestDeltaWireSize(t *testing.T) {
	p := startPlane(t)
	then := p.put(serviceNames(100)...)
	h := helloWithFeatures("n")
	h.Position = toProto(then)
	n := p.connect(h)
	n.recv()

	id := uuid.New().String()
	body := fmt.Appendf(nil, `{"created_at":1795660129,"destinations":null,"headers":null,"hosts":null,"https_redirect_status_code":426,"id":%q,`+
		`"methods":["GET","POST"],"name":"cart-checkout-r17","path_handling":"v0","paths":["/cart/v1/checkout"],"preserve_host":false,`+
		`"protocols":["http","https"],"regex_priority":0,"request_buffering":true,"response_buffering":true,"service":{"id":%q},"snis":null,`+
		`"sources":null,"strip_path":true,"tags":null,"updated_at":1795660129}`, id, uuid.New().String())
	_, err := p.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put("routes", id, body, nil) })
	if err != nil {
		t.Fatal(err)
	}

	n.bytesReceived, n.bytesSent = 0, 0
	f := n.recv().GetFrame()
	if f.GetEncoding() != "zstd-1" {
		t.Fatalf("frame %v", f)
	}
	n.applyChanges(f.GetChanges(), f.GetEncoding(), f.GetPayload())
	if n.services[id] != string(body) {
		t.Errorf("the node gets %q", n.services[id])
	}

	at := &configv1.Position{Revision: f.GetTo().GetRevision(), Root: f.GetTo().GetRoot()[:8]}
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{State: configv1.Ack_STATE_APPLIED, Position: at, ApplyUs: 700}}})
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{State: configv1.Ack_STATE_PERSISTED, Position: at}}})
	t.Logf("a route of %d bytes takes %d to the node and %d back", len(body), n.bytesReceived, n.bytesSent)
	if n.bytesReceived+n.bytesSent > 400 {
		t.Errorf("%d bytes to the node and %d back", n.bytesReceived, n.bytesSent)
	}
	n.waitApplied(p, at)
}

// waitApplied waits until the hub has recorded that the node serves a revision.
func (n *node) waitApplied(p *testPlane, at *configv1.Position) {
	n.t.Helper()
	spec, err := nodelist.ParseWaitSpec("all")
	if err != nil {
		n.t.Fatal(err)
	}
	head, err := p.store.Position()
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), testkit.Timeout)
	defer cancel()
	if _, err := p.nodes.Wait(ctx, head, spec); err != nil {
		n.t.Errorf("revision %d is not known to be served: %v", at.GetRevision(), err)
	}
}
