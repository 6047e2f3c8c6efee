package rpc

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/intake"
	"github.com/sluice-gateway/sluice/controlplane/internal/lease"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// maxAsking bounds the questions of one node that are answered at a time; a node
	// that keeps to the protocol asks no more.
	maxAsking = 64
	// askTimeout bounds an answer.
	askTimeout = 10 * time.Second
)

// Desk answers what nodes ask, see intake.
type Desk interface {
	Write(ctx context.Context, plugin string, writes []pdk.EntityWrite, wait time.Duration) (store.Position, error)
	Lease(ctx context.Context, holder lease.Holder, plugin string, requests []pdk.LeaseRequest) ([]pdk.LeaseGrant, error)
}

// questions are those of one session.
type questions struct {
	service *service
	session *hub.Session
	slots   chan struct{} // capacity maxAsking; made with the first that needs one
}

// take answers a question, in a goroutine if it needs the disk or the database.
func (q *questions) take(ctx context.Context, m *configv1.Ask) {
	if q.service.desk == nil {
		q.session.Reply(&configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_FORBIDDEN, Error: "this control plane does not accept node requests"})
		return
	}
	switch question := m.GetQuestion().(type) {
	case *configv1.Ask_LeaseRequests:
		answer := func(ctx context.Context) *configv1.Answer { return q.lease(ctx, m, question.LeaseRequests) }
		if q.service.replicated {
			q.background(ctx, m, answer)
		} else {
			q.session.Reply(answer(ctx))
		}
	case *configv1.Ask_EntityWrites:
		q.background(ctx, m, func(ctx context.Context) *configv1.Answer { return q.write(ctx, m, question.EntityWrites) })
	default:
		q.session.Reply(&configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_INVALID, Error: "this control plane does not support the request"})
	}
}

// background answers in a goroutine, which finishes even if the node disconnects.
func (q *questions) background(ctx context.Context, m *configv1.Ask, answer func(context.Context) *configv1.Answer) {
	if q.slots == nil { // most nodes never ask
		q.slots = make(chan struct{}, maxAsking)
	}
	select {
	case q.slots <- struct{}{}:
	default:
		q.session.Reply(&configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_BUSY, Error: "too many concurrent requests from the node"})
		return
	}
	q.service.work.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout)
		defer cancel()
		a := answer(ctx)
		<-q.slots // before the reply, which lets the node ask again
		q.session.Reply(a)
	})
}

func (q *questions) lease(ctx context.Context, m *configv1.Ask, list *configv1.LeaseRequests) *configv1.Answer {
	requests := make([]pdk.LeaseRequest, len(list.GetRequests()))
	for i, r := range list.GetRequests() {
		requests[i] = pdk.LeaseRequest{
			Counter: r.GetCounter(), Start: r.GetWindowStart(), End: r.GetWindowEnd(), Limit: r.GetLimit(),
			Used: r.GetUsed(), Held: r.GetHeld(), Waiting: r.GetWaiting(), Ahead: r.GetAhead(),
		}
	}
	a := &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_DONE}
	// Ids count up within a session, far slower than the nanoseconds between sessions.
	holder := lease.Holder{Process: q.session.Process(), Sequence: q.session.Connection() + int64(min(m.GetId(), 1<<48))}
	grants, err := q.service.desk.Lease(ctx, holder, m.GetPlugin(), requests)
	if err != nil {
		a.Outcome, a.Error = q.judge(err)
		return a
	}
	for _, g := range grants {
		a.Grants = append(a.Grants, &configv1.LeaseGrant{Granted: g.Granted, Taken: g.Taken, Ahead: g.Ahead, Nodes: uint32(g.Nodes)})
	}
	return a
}

var writeOps = map[configv1.EntityWrite_Op]pdk.WriteOp{
	configv1.EntityWrite_OP_INSERT: pdk.WriteInsert,
	configv1.EntityWrite_OP_UPDATE: pdk.WriteUpdate,
	configv1.EntityWrite_OP_DELETE: pdk.WriteDelete,
}

func (q *questions) write(ctx context.Context, m *configv1.Ask, list *configv1.EntityWrites) *configv1.Answer {
	a := &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_DONE}
	writes := make([]pdk.EntityWrite, len(list.GetWrites()))
	for i, w := range list.GetWrites() {
		writes[i] = pdk.EntityWrite{Op: writeOps[w.GetOp()], Kind: w.GetKind(), ID: w.GetId(), Body: w.GetBody()}
	}
	at, err := q.service.desk.Write(ctx, m.GetPlugin(), writes, time.Duration(list.GetWaitMs())*time.Millisecond)
	if err != nil {
		a.Outcome, a.Error = q.judge(err)
		return a
	}
	a.Position = position(at)
	return a
}

// judge says what became of a question that failed. What failed here stays here.
func (q *questions) judge(err error) (configv1.Answer_Outcome, string) {
	refused, isError := errors.AsType[*catalog.Error](err)
	_, isViolation := errors.AsType[*schema.Violation](err)
	switch {
	case errors.Is(err, catalog.ErrNotFound):
		return configv1.Answer_OUTCOME_NOT_FOUND, ""
	case errors.Is(err, intake.ErrForbidden):
		return configv1.Answer_OUTCOME_FORBIDDEN, cut(err.Error())
	case errors.Is(err, store.ErrUnavailable):
		q.service.log.Debug("node request needs the database", "node_id", q.session.NodeID(), "error", err)
		return configv1.Answer_OUTCOME_BUSY, store.ErrUnavailable.Error()
	case isError && (refused.Code == catalog.CodeUniqueViolation || refused.Code == catalog.CodePrimaryKeyViolation):
		return configv1.Answer_OUTCOME_CONFLICT, cut(err.Error())
	case isError || isViolation || errors.Is(err, intake.ErrInvalid):
		return configv1.Answer_OUTCOME_INVALID, cut(err.Error())
	}
	q.service.log.Error("node request failed", "node_id", q.session.NodeID(), "error", err)
	return configv1.Answer_OUTCOME_FAILED, "internal control plane error"
}
