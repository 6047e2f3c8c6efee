package rpc

import (
	"context"
	"errors"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

const (
	maxUsageSource = 64
	// maxUsageCount caps what a node reports, so that sums do not overflow.
	maxUsageCount = 1 << 40
	// usageIDsSize is the size of a count's three UUIDs.
	usageIDsSize = 3 * 16
)

func (q *requestDispatcher) addUsage(ctx context.Context, m *configv1.Ask) *configv1.Answer {
	in := m.GetUsageBatch()
	size := len(in.GetLastUsed())
	complete := len(in.GetIds()) == size*usageIDsSize && len(in.GetRequests()) == size*len(usage.Classes)
	if q.service.usage == nil || len(in.GetSource()) > maxUsageSource || !complete {
		return &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_INVALID, Error: "this control plane does not accept the usage batch"}
	}
	if err := q.service.usage.Add(ctx, usageFromProto(in, time.Now().Unix())); err != nil {
		q.service.log.Warn("failed to store usage counts; the node will send them again", "node_id", q.session.NodeID(), "error", err)
		return &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_FAILED, Error: truncateMessage(usage.DescribeWriteError(err))}
	}
	return &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_DONE}
}

func usageFromProto(m *configv1.UsageBatch, now int64) usage.Batch {
	counts := make([]usage.Count, len(m.GetLastUsed()))
	for i, lastUsed := range m.GetLastUsed() {
		ids := m.GetIds()[i*usageIDsSize:]
		c := usage.Count{Workspace: uuid.UUID(ids), Consumer: uuid.UUID(ids[16:]), Credential: uuid.UUID(ids[32:]), LastUsed: min(max(0, lastUsed), now)}
		for class := range c.Requests {
			c.Requests[class] = int64(min(m.GetRequests()[i*len(c.Requests)+class], maxUsageCount))
		}
		counts[i] = c
	}
	return usage.Batch{Source: m.GetSource(), Sequence: int64(m.GetSequence()), Counts: counts}
}

func (q *requestDispatcher) listQuotaResets(ctx context.Context, m *configv1.Ask) *configv1.Answer {
	a := &configv1.Answer{Id: m.GetId(), Outcome: configv1.Answer_OUTCOME_DONE}
	if q.service.quotaResets == nil {
		return a
	}
	page, err := q.service.quotaResets.After(ctx, m.GetQuotaResetsAfter())
	switch {
	case errors.Is(err, store.ErrNotFound):
		a.Outcome = configv1.Answer_OUTCOME_NOT_FOUND
	case err != nil:
		a.Outcome, a.Error = q.errorOutcome(err)
	default:
		for _, r := range page {
			a.QuotaResets = append(a.QuotaResets, &configv1.QuotaReset{Id: r.ID, Consumer: r.Consumer})
		}
	}
	return a
}
