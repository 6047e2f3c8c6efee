package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"
	"uuid"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/scripts/e2e/fleet"
	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// replayServer simulates a control plane on another machine. It replays a real control plane's recorded
// messages to one data plane, so the only local cost is sending them.
type replayServer struct {
	configv1.UnimplementedSyncServiceServer
	// initial holds the messages that bring a new node to the revision before the first change.
	initial []*configv1.SyncResponse
	changes []*configv1.SyncResponse
	// pending receives the next change to send.
	pending chan *configv1.SyncResponse
	// sent is the latest revision sent to the node.
	// applied is the latest revision that the node has applied.
	// failure is the reason why the measurement is invalid, or nil.
	sent, applied atomic.Uint64
	failure       atomic.Pointer[string]
	connected     atomic.Bool
}

const (
	dialTimeout       = 10 * time.Second
	heartbeatInterval = time.Second
)

// recordChanges makes n changes on the control plane and records the messages that it sends to a node.
func (s *stack) recordChanges(ctx context.Context, n int) (*replayServer, error) {
	config, err := s.clusterTLS()
	if err != nil {
		return nil, err
	}
	conn, err := fleet.Dial(ctx, s.cluster, config, dialTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()

	hello := fleet.Hello(uuid.New().String(), uuid.New().String(), "recorder")
	// The features of a real data plane, except those that make the control plane query the node.
	hello.Features = []string{"zstd", "zstd-1", "parts", "short"}
	err = conn.Send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Hello{Hello: hello}})
	if err != nil {
		return nil, err
	}

	f := &replayServer{pending: make(chan *configv1.SyncResponse)}
	if f.initial, err = receiveUpdate(conn); err != nil {
		return nil, fmt.Errorf("record the configuration: %w", err)
	}

	for i := range n {
		if err := s.putRoute(ctx, i); err != nil {
			return nil, err
		}
		one, err := receiveUpdate(conn)
		if err != nil {
			return nil, fmt.Errorf("record change %d: %w", i, err)
		}
		f.changes = append(f.changes, one...)
	}
	return f, nil
}

// receiveUpdate returns the messages that make up the next configuration update, and acknowledges the
// update.
func receiveUpdate(conn *fleet.Conn) (list []*configv1.SyncResponse, err error) {
	for {
		m, err := conn.Receive()
		if err != nil {
			return nil, err
		}

		var to *configv1.Position
		switch m := m.GetMessage().(type) {
		case *configv1.SyncResponse_Welcome:
		case *configv1.SyncResponse_Frame:
			to = m.Frame.GetTo()
		case *configv1.SyncResponse_SnapshotChunk:
			if c := m.SnapshotChunk; c.GetIndex()+1 == c.GetCount() {
				to = c.GetTo()
			}
		default:
			continue
		}

		list = append(list, m)
		if to != nil {
			return list, conn.Send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{
				State:    configv1.Ack_STATE_APPLIED,
				Position: to,
				Serving:  to,
			}}})
		}
	}
}

// clusterTLS returns the TLS configuration for either end of the cluster connection.
func (s *stack) clusterTLS() (*tls.Config, error) {
	control := filepath.Join(s.dir, "controlplane")
	return fleet.TLS(filepath.Join(control, process.ClusterCert), filepath.Join(control, process.ClusterKey))
}

// serve accepts connections on address until stop is called.
func (f *replayServer) serve(ctx context.Context, address string, config *tls.Config) (stop func(), err error) {
	config.ClientAuth = tls.RequireAnyClientCert
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	configv1.RegisterSyncServiceServer(server, f)
	go func() { _ = server.Serve(listener) }()
	return server.Stop, nil
}

// Sync implements configv1.SyncServiceServer. It supports a single connection from a single node.
func (f *replayServer) Sync(stream grpc.BidiStreamingServer[configv1.SyncRequest, configv1.SyncResponse]) error {
	if _, err := stream.Recv(); err != nil {
		return err
	}
	if f.connected.Swap(true) {
		reason := "has come again, and would load everything again"
		f.failure.Store(&reason)
		return errors.New("the feed is for one node that comes once")
	}

	for _, m := range f.initial {
		if err := stream.Send(m); err != nil {
			return err
		}
	}

	go f.readAcks(stream)
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for {
		m := &configv1.SyncResponse{Message: &configv1.SyncResponse_Beat{Beat: &configv1.Beat{}}}
		select {
		case <-stream.Context().Done():
			return nil
		case <-beat.C:
		case m = <-f.pending:
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
}

func (f *replayServer) readAcks(stream grpc.BidiStreamingServer[configv1.SyncRequest, configv1.SyncResponse]) {
	for {
		m, err := stream.Recv()
		if err != nil {
			return
		}
		switch a := m.GetAck(); a.GetState() {
		case configv1.Ack_STATE_APPLIED:
			f.applied.Store(a.GetPosition().GetRevision())
		case configv1.Ack_STATE_REJECTED, configv1.Ack_STATE_DIVERGED:
			reason := "refused a change: " + a.String()
			f.failure.Store(&reason)
		}
	}
}

// sendChange sends the ith recorded change to the node. If no changes are left, because a measurement ran
// longer than planned, it blocks until ctx is done.
func (f *replayServer) sendChange(ctx context.Context, i int) error {
	if err := f.err(); err != nil {
		return err
	}
	if i >= len(f.changes) {
		<-ctx.Done()
		return ctx.Err()
	}
	select {
	case f.pending <- f.changes[i]:
		f.sent.Store(f.changes[i].GetFrame().GetTo().GetRevision())
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *replayServer) err() error {
	if reason := f.failure.Load(); reason != nil {
		return errors.New("the data plane " + *reason)
	}
	return nil
}

// measureReplayedChanges measures a separate data plane while a replayServer changes its configuration.
func (s *stack) measureReplayedChanges(ctx context.Context, row *changesRow, rounds int, duration time.Duration) error {
	// The ticker may fire one extra time per round.
	f, err := s.recordChanges(ctx, rounds*(int(duration.Seconds()*changeRate)+1))
	if err != nil {
		return err
	}

	config, err := s.clusterTLS()
	if err != nil {
		return err
	}

	control := process.FreeAddress()
	listen := process.FreeAddress()

	stop, err := f.serve(ctx, control, config)
	if err != nil {
		return err
	}
	defer stop()

	if _, err := s.launchNode("apart", control, listen); err != nil {
		return err
	}
	if err := s.waitServing(ctx, "http://"+listen+"/r7", nil); err != nil {
		return err
	}
	if err := row.measure(ctx, listen, rounds, duration, f.sendChange); err != nil {
		return err
	}
	return s.pollUntilSuccess(ctx, f.checkApplied)
}

// checkApplied returns an error unless the node has applied every change sent to it.
func (f *replayServer) checkApplied() error {
	if err := f.err(); err != nil {
		return err
	}
	if at, want := f.applied.Load(), f.sent.Load(); at != want {
		return fmt.Errorf("the data plane serves revision %d and not %d", at, want)
	}
	return nil
}
