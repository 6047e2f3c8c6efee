package admin_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/lockout"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// fakeRecord is the part of a ledger that a judgment reads.
type fakeRecord struct {
	usage.Ledger

	calls    []usage.Caller
	lastUses map[uuid.UUID]int64
	coverage usage.Coverage
	// onRead, if not nil, runs before each read of callers.
	onRead func(context.Context) error
}

func (r *fakeRecord) read(ctx context.Context, selects func(usage.Caller) bool) ([]usage.Caller, error) {
	if r.onRead != nil {
		if err := r.onRead(ctx); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(r.calls), func(c usage.Caller) bool { return !selects(c) }), nil
}

func (r *fakeRecord) CallersOfRoutes(ctx context.Context, routes []uuid.UUID) ([]usage.Caller, error) {
	return r.read(ctx, func(c usage.Caller) bool { return slices.Contains(routes, c.Route) })
}

func (r *fakeRecord) CallersOfConsumers(ctx context.Context, consumers []uuid.UUID) ([]usage.Caller, error) {
	return r.read(ctx, func(c usage.Caller) bool { return slices.Contains(consumers, c.Consumer) })
}

func (r *fakeRecord) Coverage(context.Context) (usage.Coverage, error) { return r.coverage, nil }

func (r *fakeRecord) LastUses(context.Context, uuid.UUID) (map[uuid.UUID]int64, error) {
	return r.lastUses, nil
}

func withProblems(o *admin.Options) {
	o.Problems = problems.New(problems.Options{
		Store:   o.Batches,
		Kinds:   o.Kinds,
		Plugins: o.Plugins,
		Nodes:   func() []*nodelist.NodeInfo { return nil },
		Logger:  hclog.NewNullLogger(),
	})
}

// shop is a gateway with recorded callers.
type shop struct {
	*tenants

	record *fakeRecord
}

func newShop(t *testing.T) *shop {
	t.Helper()
	record := &fakeRecord{lastUses: map[uuid.UUID]int64{}, coverage: usage.Coverage{Since: 1_700_000_000}}
	return &shop{record: record, tenants: newTenants(t, func(o *admin.Options) {
		withProblems(o)
		o.Usage.Ledger = record
	})}
}

// write sends requests that must succeed.
func (s *shop) write(requests ...string) {
	s.Helper()
	if len(requests) > 0 {
		s.wantStatus(200, s.root, "POST /batch "+batchBody(requests...))
	}
}

func (s *shop) idAt(path string) uuid.UUID {
	s.Helper()
	return uuid.MustParse(s.wantStatus(200, s.root, "GET "+path).id())
}

// called records calls of the form ROUTE:CONSUMER in the workspace with a prefix. The first is the latest.
func (s *shop) called(prefix, calls string) {
	s.Helper()
	for call := range strings.FieldsSeq(calls) {
		route, consumer, _ := strings.Cut(call, ":")
		c := usage.Caller{Route: s.idAt(prefix + "/routes/" + route), LastCall: time.Now().Unix() - 600 - int64(60*len(s.record.calls)), Calls: 7}
		if consumer != "" {
			c.Consumer = s.idAt(prefix + "/consumers/" + consumer)
		}
		s.record.calls = append(s.record.calls, c)
	}
}

// used records the last use of a credential.
func (s *shop) used(path string, age time.Duration) {
	s.record.lastUses[s.idAt(path)] = time.Now().Add(-age).Unix()
}

func (s *shop) preview(token, request string) *lockout.Report {
	s.Helper()
	var out struct{ Lockout *lockout.Report }
	s.wantStatus(200, token, request).decode(&out)
	return out.Lockout
}

func (s *shop) dryRun(operations ...string) *lockout.Report {
	s.Helper()
	return s.preview(s.root, "POST /batch?dry_run=1 "+batchBody(operations...))
}

// summarize returns "" for no report, and "nobody" for one without findings. A caller who only may be refused has a question mark.
func summarize(r *lockout.Report) string {
	if r == nil {
		return ""
	}

	var parts []string
	text := func(s *string) string {
		if s == nil {
			return "-"
		}
		return *s
	}
	for i, list := range []lockout.List{r.Refused, r.MayBeRefused} {
		for _, c := range list.Callers {
			who := "anonymous"
			if c.Consumer != nil {
				who = text(c.Consumer.Username)
			}
			where := text(c.Route.Name)
			if c.TakenBy != nil {
				where += ">" + text(c.TakenBy.Name)
			}
			parts = append(parts, fmt.Sprintf("%s%s@%s: %s", strings.Repeat("?", i), who, where, c.Reason))
		}
	}
	for _, t := range r.Takeovers {
		parts = append(parts, text(t.Route.Name)+">"+text(t.TakenBy.Name))
	}
	for _, u := range r.Unjudged {
		parts = append(parts, "unjudged "+u.String())
	}

	if len(parts) == 0 {
		return "nobody"
	}
	return strings.Join(parts, "; ")
}
