package problems

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/harm"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lostwrites"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// maxInline bounds the entities that a write waits for to be inspected.
const maxInline = 5000

var errBehind = errors.New("the index is too far behind")

// Options configures a Checker. Fields are required unless they say otherwise.
type Options struct {
	Store         store.Store
	Kinds         *entity.Kinds
	Plugins       *pluginset.Set
	Nodes         func() []*nodelist.NodeInfo
	ControlPlanes func() []cluster.Member
	Traffic       *traffic.Store
	Collisions    *isolation.Scanner
	Logger        hclog.Logger
	// CheckPlugin is catalog.PluginLoadCheck. It may be nil.
	CheckPlugin func(plugins *pluginset.Set, config map[string]any) error
	// LostWrites may be nil.
	LostWrites *lostwrites.Finder
	// EnforceRBAC means that workspaces can have tenants.
	EnforceRBAC bool
	// Stateless means that a takeover loses the store.
	Stateless bool
	// Settings say what Lua code may do; nil leaves it unchecked.
	Settings *settings.Settings
	// ReloadFailed reports whether the last reload of declarative_config failed. It may be nil.
	ReloadFailed func() bool
	// StoreDir is the directory of the store's file, or "" to leave its disk unchecked.
	StoreDir string
	// IgnoredStoreOptions describes the options of store_url that have no effect.
	IgnoredStoreOptions []string
	// KongDifference says how Kong's tables differ from the store's copy of them, or returns "". It may be nil.
	KongDifference func() string
	// Kubernetes and StoreIdentity may be nil.
	Kubernetes    func() KubernetesStatus
	StoreIdentity func() store.Identity
	// QuotaEvictedAt returns when the count of a long window was last evicted, or the zero time. It may be nil.
	QuotaEvictedAt func() time.Time
	// CallersFull returns usage.Coverage.Full. It may be nil.
	CallersFull func() bool
	// UsageFailures may be nil.
	UsageFailures *usage.Failures
	// OnFaults gets the faults of each background check, and must not block. It may be nil.
	OnFaults func(Round)
}

// Checker finds problems. It is safe for concurrent use.
type Checker struct {
	o       Options
	modules luaModules
	codec   *spool.Codec
	writes  recentWrites
	// behind is set while the index needs, or is in, a rebuild that writes must not wait for.
	behind atomic.Bool
	// counts is the result of the last List, by check.
	counts atomic.Pointer[map[check]int]

	mu    sync.Mutex
	index *index // nil if it must be rebuilt
	at    store.Position
	// columns keeps the answers of earlier searches of the index.
	columns columns
}

// New returns a Checker, which reads the store on first use.
func New(o Options) *Checker { return &Checker{o: o, codec: spool.NewCodec()} }

// Report lists problems, the most urgent first.
type Report struct {
	Problems []*Problem
	// Incomplete means that a check stopped at its limit.
	Incomplete bool
	// Recovered has the services that failed in the last minutes, and have succeeded since.
	Recovered []*Problem

	traffic *harm.Report
}

// List returns the current problems. It works while the store's database is down.
func (c *Checker) List(ctx context.Context) (Report, error) {
	collisions, err := c.o.Collisions.Scan(ctx)
	if err != nil {
		return Report{}, err
	}

	nodes := c.o.Nodes()
	members := c.o.ControlPlanes()
	isCutOff := len(members) > 1 && c.o.Store.Health().Unavailable != nil
	judged := c.judgeTraffic(nodes)
	own := c.controlPlaneProblems(members)
	lost := c.knownLostWrites()

	var r Report
	err = c.view(ctx, math.MaxInt, func(q *search) {
		q.checkAll()
		q.checkObtainedCertificates()
		q.checkCollisions(collisions)
		q.checkLostWrites(lost)
		q.checkVerdicts(judged.Verdicts, &c.writes)
		recovered := q.checkAverages(judged)
		q.checkFleet(nodes, members, isCutOff)
		r = Report{Problems: append(q.found, own...), Incomplete: q.incomplete || collisions.Incomplete, Recovered: recovered, traffic: judged}
	})
	if err != nil {
		return Report{}, err
	}

	slices.SortFunc(r.Problems, compareUrgency)
	sortProblems(r.Recovered)
	counts := map[check]int{}
	for _, p := range r.Problems {
		counts[check(p.Check)]++
	}
	c.counts.Store(&counts)
	return r, nil
}

// view updates the index and calls fn. It returns errBehind if that means reading more than limit entities.
func (c *Checker) view(ctx context.Context, limit int, fn func(*search)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.o.Store.ViewCached(func(tx store.Tx) error {
		if err := c.update(ctx, tx, limit); err != nil {
			return err
		}
		q := c.newSearch(tx, c.index)
		q.columns = c.columns
		fn(q)
		c.columns.prune()
		return nil
	})
}

// viewSnapshot is like view without a limit, but writes do not wait for fn.
func (c *Checker) viewSnapshot(ctx context.Context, fn func(*search)) error {
	c.mu.Lock()
	unlock := sync.OnceFunc(c.mu.Unlock)
	defer unlock()

	return c.o.Store.ViewCached(func(tx store.Tx) error {
		if err := c.update(ctx, tx, math.MaxInt); err != nil {
			return err
		}
		x := c.index
		x.readers.Add(1)
		defer x.readers.Add(-1)
		unlock()

		fn(c.newSearch(tx, x))
		return nil
	})
}

// update brings the index to the state of tx.
func (c *Checker) update(ctx context.Context, tx store.Tx, limit int) error {
	c.replay(tx)
	if c.index != nil {
		return nil
	}
	if err := c.rebuild(ctx, tx, limit); err != nil {
		return fmt.Errorf("check the configuration: %w", err)
	}
	return nil
}

// replay applies the change log to the index. It drops the index after a restore, a gap or a bulk load.
func (c *Checker) replay(tx store.Tx) {
	if c.index == nil || c.at == tx.Position() {
		return
	}

	inspected := 0
	err := tx.ChangeSets(c.at.Revision, func(set *store.ChangeSet) bool {
		if set.Omitted || set.From != c.at {
			return false
		}
		for _, change := range set.Changes {
			if entity.DefinesPlugins(change.Kind) {
				return false // what the index has of its configs depends on it
			}

			c.columns.forget(change)
			r := ref{change.Kind, change.ID}
			s, _ := c.inspect(r, change.Body)
			if s == nil && c.index.entities[r] == nil && r.kind != kindServices {
				continue
			}

			inspected++
			if inspected > maxInline {
				return false
			}
			if c.index.readers.Load() > 0 {
				c.index = c.index.clone()
			}
			c.index.put(r, s)
		}

		c.at = set.To
		return true
	})

	if err != nil || c.at != tx.Position() {
		c.index = nil
		return
	}
	c.index.settle()
}

func (c *Checker) rebuild(ctx context.Context, tx store.Tx, limit int) error {
	total := 0
	for _, def := range c.o.Kinds.All() {
		n, err := tx.Count(def.Kind())
		if err != nil {
			return err
		}
		total += n
	}
	c.behind.Store(total > maxInline)
	if total > limit {
		return errBehind
	}

	x := newIndex()
	for _, def := range c.o.Kinds.All() {
		err := tx.List(def.Kind(), "", math.MaxInt, func(id string, body []byte) bool {
			s, _ := c.inspect(ref{def.Kind(), id}, body)
			if s != nil {
				x.put(s.ref, s)
			}
			return ctx.Err() == nil
		})
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	x.settle()
	c.index = x
	c.columns = columns{}
	c.at = tx.Position()
	c.behind.Store(false)
	return nil
}
