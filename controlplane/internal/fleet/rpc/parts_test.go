package rpc_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// bytesCodec passes messages through as raw bytes, which need not be valid.
type bytesCodec struct{}

func (bytesCodec) Name() string                  { return "proto" }
func (bytesCodec) Marshal(m any) ([]byte, error) { return *m.(*[]byte), nil }
func (bytesCodec) Unmarshal(b []byte, m any) error {
	*m.(*[]byte) = b
	return nil
}

// sendRaw sends messages and returns the stream's final error.
func (p *testPlane) sendRaw(messages ...[]byte) error {
	p.t.Helper()
	conn, err := grpc.NewClient(p.address, grpc.WithTransportCredentials(credentials.NewTLS(p.identity.Client(""))), grpc.WithNoProxy())
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(p.t.Context(), testkit.Timeout)
	defer cancel()
	stream, err := conn.NewStream(ctx, &configv1.SyncService_ServiceDesc.Streams[0], configv1.SyncService_Sync_FullMethodName, grpc.ForceCodec(bytesCodec{}))
	if err != nil {
		p.t.Fatal(err)
	}
	for _, m := range messages {
		_ = stream.SendMsg(&m) // RecvMsg below reports any error
	}
	for {
		var b []byte
		if err := stream.RecvMsg(&b); err != nil {
			return err
		}
	}
}

func marshal(t *testing.T, m *configv1.SyncRequest) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The size of a hello is checked before it is decoded.
func TestLargeHelloIsNotRead(t *testing.T) {
	p := startPlane(t)
	if err := p.sendRaw(bytes.Repeat([]byte{0xff}, 300<<10)); status.Code(err) != codes.InvalidArgument ||
		!strings.Contains(err.Error(), "hello has 307200 bytes") {
		t.Errorf("300 KiB that are no hello: %v", err)
	}
}

// Messages that would take far more memory than their encoded size are rejected.
func TestMessageWithTooManyPartsIsRejected(t *testing.T) {
	p := startPlane(t)
	p.handler.Store(&fakeHandler{})

	const many = 1 << 18
	h := marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Hello{Hello: hello("n")}})
	large := hello("n")
	large.Plugins = make([]*configv1.Plugin, 100_000)
	for i := range large.Plugins {
		large.Plugins[i] = &configv1.Plugin{}
	}

	for name, messages := range map[string][][]byte{
		"hello": {marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Hello{Hello: large}})},
		"traffic": {h, marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Traffic{Traffic: &configv1.Traffic{
			Slices: []*configv1.TrafficSlice{{Sequence: 1, Series: emptyMessages[configv1.TrafficSeries](many)}},
		}}})},
		"inventory": {h, marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Inventory{Inventory: &configv1.Inventory{
			Entities: emptyMessages[configv1.BucketEntities](many),
		}}})},
		"acknowledgement": {h, marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Ack{Ack: &configv1.Ack{
			Errors: emptyMessages[configv1.EntityError](many),
		}}})},
		"question": {h, marshal(t, &configv1.SyncRequest{Message: &configv1.SyncRequest_Ask{Ask: &configv1.Ask{
			Question: &configv1.Ask_LeaseRequests{LeaseRequests: &configv1.LeaseRequests{Requests: emptyMessages[configv1.LeaseRequest](many)}},
		}}})},
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := p.sendRaw(messages...)
			runtime.ReadMemStats(&after)

			if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "parts") {
				t.Errorf("ended with %v", err)
			}
			// Both ends of the stream run in this process and copy what is sent.
			if used := after.TotalAlloc - before.TotalAlloc; used > 24<<20 {
				t.Errorf("%d MiB are used", used>>20)
			}
		})
	}
}

// emptyMessages returns a list of n empty messages.
func emptyMessages[T any](n int) []*T {
	all, list := make([]T, n), make([]*T, n)
	for i := range all {
		list[i] = &all[i]
	}
	return list
}

// A response with a long error is valid UTF-8 wherever the error is truncated.
func TestErrorsAreTruncatedAtRuneBoundaries(t *testing.T) {
	p := startPlane(t)
	p.handler.Store(&fakeHandler{})
	n := p.connect(hello("n"))
	n.recv()
	for i := range uint64(3) {
		plugin := fmt.Sprint("wordy", i)
		errorsByPlugin[plugin] = &reject.Error{Code: reject.CodeUniqueViolation, Message: strings.Repeat("x", int(i)) + strings.Repeat("€", 1000)}
		n.send(&configv1.SyncRequest{Message: &configv1.SyncRequest_Ask{Ask: &configv1.Ask{
			Id: i, Plugin: plugin, Question: &configv1.Ask_LeaseRequests{LeaseRequests: &configv1.LeaseRequests{Requests: []*configv1.LeaseRequest{{}}}},
		}}})
		if text := n.awaitAnswer(i).GetError(); !utf8.ValidString(text) || len(text) < 1000 || len(text) > 1024 {
			t.Errorf("%d bytes: %q", len(text), text)
		}
	}
}

// A rejection from before a restore does not count against revisions of the new generation.
func TestRefusalsOfAnotherGeneration(t *testing.T) {
	spec, err := nodelist.ParseWaitSpec("all")
	if err != nil {
		t.Fatal(err)
	}
	for _, more := range []uint64{0, 1} {
		t.Run(fmt.Sprint(more), func(t *testing.T) {
			withSynctestPlane(t, func(t *testing.T, p *testPlane) {
				head := p.put("a")
				h := hello("n")
				h.Refused = toProto(head)
				h.Refused.Generation += more
				h.Refused.Revision += 5
				p.connect(h).recv()
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				if r, err := p.nodes.Wait(ctx, head, spec); err == nil || len(r.Missing) != 1 || (len(r.Refused) == 1) != (more == 0) {
					t.Errorf("%+v, %v", r, err)
				}
			})
		})
	}
}
