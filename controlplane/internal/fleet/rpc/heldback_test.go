package rpc_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

func TestHeldBackReports(t *testing.T) {
	p := startPlane(t)
	head := p.put("a")
	h := hello("n")
	h.Position, h.HeldBack = toProto(head), &configv1.HeldBack{Total: 40, Entities: []*configv1.HeldEntity{
		{Error: &configv1.EntityError{Kind: "services", Id: "7", Name: "a", Field: "host", Message: "no"}, Revision: 1, Outcome: "previous", Workspace: "w"},
	}}

	n := p.connect(h)
	n.recv() // the welcome
	row := p.nodes.Nodes()[0].JSON()
	if got := fmt.Sprint(row["held_back"], row["held_back_total"]); got !=
		"[map[field:host id:7 kind:services message:no name:a outcome:previous revision:1 workspace:w]] 40" {
		t.Errorf("after the hello: %s", got)
	}

	repeat := func(held *configv1.HeldBack) []map[string]any {
		short := &configv1.Position{Revision: head.Revision, Root: head.Root[:8]}
		n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{
			Ack: &configv1.Ack{State: configv1.Ack_STATE_APPLIED, Position: short, HeldBack: held},
		}})
		n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ask{Ask: &configv1.Ask{Id: 1}}})
		n.recv() // the response arrives after the ack was handled
		return p.nodes.Nodes()[0].JSON()["held_back"].([]map[string]any)
	}

	long := strings.Repeat("é", 600)
	huge := &configv1.HeldEntity{
		Error:     &configv1.EntityError{Kind: long, Id: long, Name: long, Field: long, Message: long},
		Revision:  math.MaxUint64,
		Outcome:   long,
		Workspace: long,
	}
	list := repeat(&configv1.HeldBack{Entities: append(slices.Repeat([]*configv1.HeldEntity{huge}, 60), nil)})
	if size := len(fmt.Sprint(list)); len(list) != 32 || size > 32*2700 || list[0]["revision"] != head.Revision {
		t.Errorf("an oversized report is kept as %d entities in %d bytes, at revision %v", len(list), size, list[0]["revision"])
	}

	if list := repeat(&configv1.HeldBack{Entities: []*configv1.HeldEntity{{}}}); len(list) != 1 {
		t.Errorf("an empty entity: %v", list)
	}
	if list := repeat(nil); len(list) != 0 {
		t.Errorf("after the repair: %v", list)
	}
}
