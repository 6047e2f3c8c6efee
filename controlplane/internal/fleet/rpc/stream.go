package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/quotareset"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Protocol is the version of the stream protocol.
const Protocol = 1

const (
	helloTimeout = 10 * time.Second
	// heartbeatTimeout ends a stream after three missed heartbeats.
	heartbeatTimeout = 3 * nodelist.BeatInterval
	maxText          = 256
	maxLabels        = 64
	maxErrors        = 100
	// maxHeldBytes bounds the encoded size of the held-back entities kept per node.
	maxHeldBytes = 256 << 10
	// maxHeldEntityBytes is the most text that is kept of one: six fields and a message.
	maxHeldEntityBytes = 10 * maxText
	// maxHello is the maximum size of a hello message in bytes. It is many times the size of a hello
	// that lists a hundred plugins and the node's rejections.
	maxHello = 256 << 10
	// sendTimeout is how long a node may take to read one message.
	sendTimeout = time.Minute
)

// features are the protocol features of this control plane; see the Hello message in the proto file.
var features = []string{encodingZstd, encodingZstd1, featureRepair, featureManifest, featureParts, featureShort, featureCompressed, featureCallers}

const (
	featureRepair     = "repair"
	featureManifest   = "manifest"
	featureParts      = "parts"
	featureShort      = "short"
	featureCompressed = "compressed-asks"
	featureCallers    = "callers"
	// featureReplicated asks nodes to check liveness often, as reconnecting may reach another control plane.
	featureReplicated = "replicated"
)

var errTooLong = fmt.Errorf("text is longer than %d bytes", maxText)

// errGoodbye ends a stream after the control plane has sent its goodbye.
var errGoodbye = errors.New("the control plane closed the session")

type syncService struct {
	configv1.UnimplementedSyncServiceServer

	replicated         bool
	hub                *hub.Hub
	nodes              *nodelist.List
	requests           NodeRequestHandler
	traffic            Traffic
	usage              usage.Ledger
	quotaResets        *quotareset.Log
	members            Members // nil if joining is disabled
	version            string
	defaultWorkspaceID string
	plugins            *pluginset.Set
	log                hclog.Logger
	watchdog           *watchdog
	work               sync.WaitGroup // receive loops, answer loops and request handlers
}

// nodeStream is one node's Sync call. The handler's goroutine sends, and a second one receives. A third
// one sends the answers to the node's requests.
type nodeStream struct {
	*syncService

	stream   grpc.ServerStream
	link     linkInfo
	liveness *liveness
	ctx      context.Context //nolint:containedctx // shared by both directions of the call
	cancel   context.CancelCauseFunc
	sessions chan *hub.Session // capacity 1
	welcomed chan struct{}     // closed once the welcome is sent
	writing  chan struct{}     // a semaphore held during a write; unlike a mutex, it is first come, first served

	startAnswers sync.Once
	answers      chan *configv1.Answer

	mu         sync.Mutex   // held while a message is handled
	session    *hub.Session // nil before the hello
	dispatcher requestDispatcher
	rateLimit  rateLimiter
	pacer      pacer
	lastAsk    uint64 // the highest ID of the requests that were dispatched
}

// Sync implements configv1.SyncServiceServer.
func (s *syncService) Sync(stream configv1.SyncService_SyncServer) error {
	link, err := linkOf(stream.Context())
	if err != nil {
		return err
	}
	if len(link.State.PeerCertificates) == 0 {
		return joinStatus(identity.ErrNoCertificate)
	}

	defer link.conn.holdOpen()()
	t := &nodeStream{
		syncService: s,
		stream:      stream,
		link:        link,
		liveness:    s.watchdog.add(link.conn.raw),
		sessions:    make(chan *hub.Session, 1),
		welcomed:    make(chan struct{}),
		writing:     make(chan struct{}, 1),
	}
	defer s.watchdog.remove(t.liveness)
	t.ctx, t.cancel = context.WithCancelCause(stream.Context())
	s.work.Go(func() {
		err := t.receive()
		t.close(err)
	})

	session, err := t.awaitSession()
	if err == nil {
		err = t.send(session)
	}

	// Prefer the receiver's error, which is the cause of the sender's.
	if cause := context.Cause(t.ctx); cause != nil {
		err = cause
	}
	if why := t.liveness.closeReason.Load(); why != nil {
		err = status.Error(codes.DeadlineExceeded, *why)
	}

	t.close(err)
	if errors.Is(err, io.EOF) || errors.Is(err, errGoodbye) {
		return nil
	}
	return err
}

// close ends both directions and the session. Only the first reason is kept.
func (t *nodeStream) close(why error) {
	t.cancel(why) // cancel first, or the sender would report the closed session instead of this reason
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session != nil {
		t.session.Close(why)
		t.session = nil
	}
}

// receive handles the node's messages until one fails or the call ends.
func (t *nodeStream) receive() error {
	for {
		var message rawMessage
		if err := t.stream.RecvMsg(&message); err != nil {
			return err
		}
		t.link.conn.credit.Add(int64(len(message) + framingBytes))
		if err := t.handle(message); err != nil {
			return err
		}
	}
}

func (t *nodeStream) handle(message []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return context.Cause(t.ctx)
	}

	if t.session == nil && len(message) > maxHello {
		return status.Errorf(codes.InvalidArgument, "hello has %d bytes; the limit is %d", len(message), maxHello)
	}
	m, size, err := decodeRequest(message, t.session == nil)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if t.session == nil {
		return t.handleHello(m)
	}

	now := time.Now()
	t.liveness.lastReceived.Store(t.liveness.nanosSinceStart(now))
	if m.GetAsk() != nil {
		time.Sleep(t.pacer.delay(now, size))
	} else if !t.rateLimit.allow(now, size) {
		return status.Error(codes.ResourceExhausted, errRateLimited.Error())
	}

	switch {
	case t.session.Ended():
		// Ignore messages after the session has ended.
	case m.GetAsk() != nil:
		t.lastAsk = max(t.lastAsk, m.GetAsk().GetId())
		t.dispatcher.dispatch(t.stream.Context(), m.GetAsk())
	case m.GetTraffic() != nil:
		err = t.handleTraffic(t.session, m.GetTraffic())
	default:
		err = handleMessage(t.session, m)
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return nil
}

// firstIgnoredAsk returns the ID from which the node's requests have had no effect. The session must have ended.
func (t *nodeStream) firstIgnoredAsk() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastAsk + 1
}

// write sends an encoded message, and records the start time for the watchdog.
func (t *nodeStream) write(message []byte) error {
	select {
	case t.writing <- struct{}{}:
	case <-t.ctx.Done():
		return context.Cause(t.ctx)
	}
	defer func() { <-t.writing }()
	t.liveness.sendStarted.Store(t.liveness.nanosSinceStart(time.Now()))
	defer t.liveness.sendStarted.Store(0)
	return t.stream.SendMsg(rawMessage(message))
}

func (t *nodeStream) writeMessage(m *configv1.SyncResponse) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return status.Errorf(codes.Internal, "encode a message: %v", err)
	}
	return t.write(b)
}

// awaitSession waits for the receiver to create the session from the node's hello.
func (t *nodeStream) awaitSession() (*hub.Session, error) {
	timer := time.NewTimer(helloTimeout)
	defer timer.Stop()
	select {
	case session := <-t.sessions:
		return session, nil
	case <-t.ctx.Done():
		return nil, context.Cause(t.ctx)
	case <-timer.C:
		return nil, status.Error(codes.DeadlineExceeded, "no hello")
	}
}

// handleHello validates the first message and creates the session.
func (t *nodeStream) handleHello(first *configv1.SyncRequest) error {
	hello := first.GetHello()
	if hello == nil {
		return status.Error(codes.InvalidArgument, "the first message is not a hello")
	}
	h, err := decodeHello(t.link, hello)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if hello.GetProtocolMin() > Protocol || hello.GetProtocolMax() < Protocol {
		return status.Errorf(codes.FailedPrecondition, "the control plane uses protocol %d, but the node supports %d to %d",
			Protocol, hello.GetProtocolMin(), hello.GetProtocolMax())
	}

	if err := t.admit(t.link, h.NodeID); err != nil {
		return err
	}

	h.Ahead = t.hub.CatchUp(t.ctx, h.Position)
	session, err := t.hub.Connect(h)
	switch {
	case errors.Is(err, nodelist.ErrDuplicate):
		return status.Error(codes.AlreadyExists, err.Error())
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	}
	t.session = session

	// Check again: if the node was revoked since the first check, the revocation found no session to
	// end.
	if err := t.admit(t.link, h.NodeID); err != nil {
		return err
	}
	if t.members != nil {
		if err := t.members.Adopt(t.stream.Context(), t.link.State); err != nil {
			t.log.Warn("failed to store a joined node", "error", err)
		}
	}

	t.liveness.session.Store(session)
	t.dispatcher = newRequestDispatcher(t, session)
	t.rateLimit = newRateLimiter()
	t.pacer = newPacer()
	t.sessions <- session
	return nil
}

// admit rejects a peer whose certificate is not valid for the node ID that it claims.
func (s *syncService) admit(link linkInfo, nodeID string) error {
	if s.members == nil {
		return nil
	}
	if err := s.members.Admit(link.State, nodeID); err != nil {
		s.log.Warn("node rejected", "node_id", nodeID, "error", err)
		return joinStatus(err)
	}
	return nil
}
