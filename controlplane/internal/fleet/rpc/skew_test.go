package rpc_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

// unknownField returns an encoded field of a future protocol version.
func unknownField() []byte {
	return protowire.AppendString(protowire.AppendTag(nil, 999, protowire.BytesType), "what nobody knows yet")
}

// A node that sends fields and features unknown to this control plane is served.
func TestNewerNodes(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(20)...)
	h := helloWithFeatures("n")
	h.ProtocolMax = 7
	h.Features = append(h.Features, "telepathy", "zstd-99")
	h.ProtoReflect().SetUnknown(unknownField())
	n := p.connect(h)
	if w := n.recv().GetWelcome(); w.GetProtocol() != 1 {
		t.Errorf("welcome %v", w)
	}
	to, _ := n.apply()
	n.assertRoot(head)
	// Unknown messages are ignored.
	unknownMessage := &configv1.SyncRequest{}
	unknownMessage.ProtoReflect().SetUnknown(unknownField())
	n.send(unknownMessage)
	ack := &configv1.Ack{State: configv1.Ack_STATE_APPLIED, Position: to}
	ack.ProtoReflect().SetUnknown(unknownField())
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: ack}})
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{State: 77, Position: to}}})
	head = p.put("next")
	if to, _ := n.apply(); to.GetRevision() != head.Revision {
		t.Errorf("revision %d", to.GetRevision())
	}
}

// A node gets no feature that it did not announce: no compression, manifest, inventory queries,
// multi-part deltas or abbreviated positions.
func TestOlderNodes(t *testing.T) {
	p := startPlane(t)
	head := p.put(serviceNames(300)...)
	n := p.connect(hello("n"))
	n.recv()
	for i := 0; ; i++ {
		c := n.recv().GetSnapshotChunk()
		if c == nil || c.GetEncoding() != "" || len(c.GetChanges()) == 0 || c.GetTo().GetLineage() == "" || int(c.GetIndex()) != i {
			t.Fatalf("chunk %v", c)
		}
		n.applyChanges(c.GetChanges(), "", nil)
		if c.GetIndex() == c.GetCount()-1 {
			break
		}
	}
	n.assertRoot(head)
	n.ack(configv1.Ack_STATE_APPLIED, toProto(head))
	then := head
	head = p.put(serviceNames(380)[300:]...)
	f := n.recv().GetFrame()
	if f == nil || f.GetEncoding() != "" || len(f.GetChanges()) != 80 ||
		f.GetFrom().GetRevision() != then.Revision || f.GetTo().GetLineage() != head.Lineage || len(f.GetFrom().GetRoot()) != 32 {
		t.Fatalf("frame %v", f)
	}
}

// Entities that a node ignores are shown under left_out in the node list.
func TestIgnoredEntitiesAreListed(t *testing.T) {
	p := startPlane(t)
	head := p.put("a")
	n := p.connect(hello("n"))
	n.recv()
	n.apply()
	n.ack(configv1.Ack_STATE_APPLIED, toProto(head), &configv1.EntityError{Kind: "novelties", Id: "7", Message: "this node does not support the entity type"})
	// The response to a request shows that earlier messages have been handled.
	n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ask{Ask: &configv1.Ask{Id: 1}}})
	n.recv()
	row := p.nodes.Nodes()[0].JSON()
	if list, ok := row["left_out"].([]heldback.Refusal); !ok || len(list) != 1 || list[0].Kind != "novelties" || row["state"] != "applied" {
		t.Errorf("row %v", row)
	}
}
