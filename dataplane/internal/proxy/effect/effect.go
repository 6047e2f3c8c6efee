// Package effect shows what a change would do. It makes up requests for each route, and has the proxy
// explain them in drafts of the plan before and after the change. Secrets in the result are masked.
package effect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
)

const (
	// timeLimit bounds one preview, including its wait for another one and for the revision.
	timeLimit = 3 * time.Second
	maxLines  = 100
)

// Request describes a change.
type Request struct {
	// Revision is the oldest revision to which the changes may be applied.
	Revision uint64 `json:"revision"`
	Changes  []struct {
		Kind string `json:"kind"`
		ID   string `json:"id"`
		// Body is absent for a deletion.
		Body json.RawMessage `json:"body"`
	} `json:"changes"`
	// Undo is set if Revision includes the change. Changes then has the entities as they were before it.
	Undo bool `json:"undo"`
	// Workspaces holds the ids of the workspaces that the caller may read; "" is the default one.
	Workspaces map[string]bool `json:"workspaces"`
}

func (r *Request) configChanges() []config.Change {
	changes := make([]config.Change, len(r.Changes))
	for i, c := range r.Changes {
		changes[i] = config.Change{Op: config.Put, Kind: c.Kind, ID: c.ID, Body: c.Body}
		if c.Body == nil {
			changes[i].Op = config.Delete
		}
	}
	return changes
}

// Report has a line for each route whose sample requests the change affects, up to maxLines. Lines with a warning come first.
type Report struct {
	Routes []*Line `json:"routes"`
	// Total and Warnings also count the lines that are not listed.
	Total    int `json:"total"`
	Warnings int `json:"warnings"`
	// Incomplete is set if the time limit ended the search.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Options configures a Previewer. All fields are required.
type Options struct {
	Plans *plan.Builder
	Proxy *proxy.Proxy
	// DefaultPort returns the port at which the node would get a request, unless a listeners entity gets it.
	DefaultPort func(q *explain.Request) int
	// Listen has the addresses of proxy_listen and stream_listen.
	Listen   []string
	Hostname string
}

// Previewer makes one report at a time. It is safe for concurrent use.
type Previewer struct {
	o    Options
	busy chan struct{}
	// index is guarded by busy.
	index routeIndex
}

// New returns a Previewer.
func New(o Options) *Previewer { return &Previewer{o: o, busy: make(chan struct{}, 1)} }

// Preview returns the effect of a change. The active plan stays as it is.
func (p *Previewer) Preview(ctx context.Context, r *Request) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	current, err := p.awaitRevision(ctx, r.Revision)
	if err != nil {
		return nil, err
	}
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	case <-ctx.Done():
		return nil, errors.New("it is busy with other previews")
	}

	c, err := p.compare(ctx, current, r)
	if err != nil {
		return nil, err
	}
	return c.report(ctx, c.selectRoutes(ctx, &p.index)), nil
}

// compare builds the drafts before and after a change.
func (p *Previewer) compare(ctx context.Context, current *plan.Plan, r *Request) (*comparison, error) {
	before, beforeErr := p.o.Plans.Draft(ctx, current, nil)
	after, afterErr := p.o.Plans.Draft(ctx, current, r.configChanges())
	if err := cmp.Or(beforeErr, afterErr); err != nil {
		return nil, fmt.Errorf("build the draft: %w", err)
	}
	if r.Undo {
		before.Plan, after.Plan = after.Plan, before.Plan // a change affects the same routes as its inverse
	}
	c := &comparison{
		o:          p.o,
		before:     before,
		after:      after,
		idleBefore: before.IdlePlugins(),
		idleAfter:  after.IdlePlugins(),
		visible:    r.Workspaces,
		ownHosts:   ownHosts(p.o.Hostname),
	}
	return c, nil
}

func (p *Previewer) awaitRevision(ctx context.Context, revision uint64) (*plan.Plan, error) {
	for {
		current := p.o.Plans.Current()
		if current.Position.Revision >= revision {
			return current, nil
		}
		select {
		case <-current.Replaced():
		case <-ctx.Done():
			return nil, fmt.Errorf("it has not applied revision %d yet", revision)
		}
	}
}

// idlePlugins lists the configs in the scope of a route and service that never run there.
type idlePlugins func(r *entity.Route, service string) []*entity.Plugin

// comparison is the state of one preview.
type comparison struct {
	o                     Options
	before, after         *plan.Draft
	visible               map[string]bool
	idleBefore, idleAfter idlePlugins
	ownHosts              []string
}

func (c *comparison) report(ctx context.Context, s selection) *Report {
	r := &Report{Routes: []*Line{}}
	for _, id := range s.ids {
		if ctx.Err() != nil {
			r.Incomplete = true
			break
		}
		if line := c.lineOf(id, s.hosts); line != nil {
			r.add(line)
		}
	}
	return r
}

func (r *Report) add(line *Line) {
	r.Total++
	if line.Warning != "" {
		r.Warnings++
	}
	at, _ := slices.BinarySearchFunc(r.Routes, line, compareLines)
	r.Routes = slices.Insert(r.Routes, at, line)
	r.Routes = r.Routes[:min(len(r.Routes), maxLines)]
}

func compareLines(a, b *Line) int {
	switch {
	case a.Warning != "" && b.Warning == "":
		return -1
	case a.Warning == "" && b.Warning != "":
		return 1
	}
	return cmp.Or(cmp.Compare(a.Route.Name, b.Route.Name), cmp.Compare(a.Route.ID, b.Route.ID))
}
