package rpc

import (
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

// send writes the welcome and then the session's deliveries, until an error or a goodbye.
func (t *nodeStream) send(session *hub.Session) error {
	session.AwaitStored(t.ctx)
	greeting, err := session.Greet()
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}

	welcome := &configv1.Welcome{
		Protocol:           Protocol,
		Plan:               planToProto[greeting.Plan],
		Head:               positionToProto(greeting.Head),
		Version:            t.version,
		Features:           features,
		BeatIntervalMs:     uint32(nodelist.BeatInterval.Milliseconds()),
		Reason:             greeting.Reason,
		Place:              uint32(greeting.Place),
		StoreLost:          greeting.StoreLost,
		DefaultWorkspaceId: t.defaultWorkspaceID,
		PluginRoles:        rolesOf(t.plugins),
		Nodes:              uint32(t.nodes.Connected()),
	}
	if t.replicated {
		welcome.Features = append(slices.Clone(features), featureReplicated)
	}
	if err := t.writeMessage(&configv1.SyncResponse{Message: &configv1.SyncResponse_Welcome{Welcome: welcome}}); err != nil {
		return err
	}
	close(t.welcomed)

	ticker := time.NewTicker(nodelist.BeatInterval)
	defer ticker.Stop()
	for {
		d, err := session.Next(t.ctx, ticker.C)
		if err != nil {
			return err
		}
		if err := t.writeDelivery(session, &d); err != nil {
			return err
		}
		session.Sent(d)
	}
}

// writeDelivery writes one delivery. It returns errGoodbye after a goodbye.
func (t *nodeStream) writeDelivery(session *hub.Session, d *hub.Delivery) error {
	switch {
	case d.Step != nil:
		return t.writeAll(d.Step.Messages, nil)
	case d.Snapshot != nil:
		return t.writeAll(d.Snapshot.Messages, d.Skip)
	case d.Manifest != nil:
		return t.write(d.Manifest)
	case d.Query != nil:
		q := &configv1.InventoryQuery{Buckets: d.Query.Buckets}
		return t.writeMessage(&configv1.SyncResponse{Message: &configv1.SyncResponse_InventoryQuery{InventoryQuery: q}})
	case d.Command != nil:
		c := &configv1.Command{Id: d.Command.ID, Target: d.Command.Target, Name: d.Command.Name, Arguments: d.Command.Arguments}
		return t.writeMessage(&configv1.SyncResponse{Message: &configv1.SyncResponse_Command{Command: c}})
	case d.Goodbye != nil:
		g := &configv1.Goodbye{Reason: d.Goodbye.Reason, RetryAfterMs: uint32(d.Goodbye.Retry.Milliseconds()), FirstIgnoredAsk: t.firstIgnoredAsk()}
		if err := t.writeMessage(&configv1.SyncResponse{Message: &configv1.SyncResponse_Goodbye{Goodbye: g}}); err != nil {
			return err
		}
		return errGoodbye
	case d.Beat:
		b := &configv1.Beat{Position: positionToProto(session.Head()), SentAtNs: time.Now().UnixNano(), Nodes: uint32(t.nodes.Connected())}
		t.ackTraffic(session, b)
		return t.writeMessage(&configv1.SyncResponse{Message: &configv1.SyncResponse_Beat{Beat: b}})
	}

	return nil
}

// writeAll sends encoded messages, except those whose bit is set in skip. The last one is always sent,
// so that the node can detect the end.
func (t *nodeStream) writeAll(messages [][]byte, skip []byte) error {
	for i, b := range messages {
		hasSkipBit := i/8 < len(skip) && skip[i/8]&(1<<(i%8)) != 0
		if hasSkipBit && i < len(messages)-1 {
			continue
		}
		if err := t.write(b); err != nil {
			return err
		}
	}
	return nil
}

var planToProto = map[snapshot.Plan]configv1.Welcome_Plan{
	snapshot.UpToDate:     configv1.Welcome_PLAN_UP_TO_DATE,
	snapshot.Delta:        configv1.Welcome_PLAN_DELTA,
	snapshot.FullSnapshot: configv1.Welcome_PLAN_SNAPSHOT,
	snapshot.Repair:       configv1.Welcome_PLAN_REPAIR,
	snapshot.Held:         configv1.Welcome_PLAN_HELD,
}
