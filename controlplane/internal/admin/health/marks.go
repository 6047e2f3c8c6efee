package health

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

const (
	// The nodes are asked about a mark after a tenth of its age, but within these bounds.
	minMarkInterval = time.Second
	maxMarkInterval = 30 * time.Second
	// markQueryTimeout bounds the wait for the nodes' replies.
	markQueryTimeout = 2 * time.Second
	// byHand is the cause that nodes report for a health that a mark has set.
	byHand = "by hand"
)

// MarkSweeper deletes the marks "unhealthy" that health checks have undone on the nodes. A node applies every stored
// mark when it starts, so such a mark would take a working target out again.
type MarkSweeper struct {
	Store store.Store
	Fleet Fleet
	// End deletes a mark.
	End    func(context.Context, entity.TargetMark) error
	Logger hclog.Logger
}

// watchedMark is a stored mark "unhealthy".
type watchedMark struct {
	entity.TargetMark

	upstream string
	// revision is one that has the mark. What a node without it reports says nothing about the mark.
	revision uint64
	askAt    time.Time
}

// markList holds the watched marks by ID, as of a position.
type markList struct {
	position store.Position
	marks    map[string]*watchedMark
}

// Run sweeps until ctx ends.
func (s MarkSweeper) Run(ctx context.Context) error {
	ticker := time.NewTicker(minMarkInterval)
	defer ticker.Stop()

	var list markList
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-ticker.C:
			if err := s.sweep(ctx, &list, now); err != nil {
				s.Logger.Debug("cannot delete the health marks that have ended", "error", err) // the store reports its own failures
			}
		}
	}
}

func (s MarkSweeper) sweep(ctx context.Context, list *markList, now time.Time) error {
	if err := s.Store.View(ctx, list.refresh); err != nil {
		return err
	}

	due := map[string][]*watchedMark{}
	for _, m := range list.marks {
		if !now.Before(m.askAt) {
			due[m.upstream] = append(due[m.upstream], m)
			m.askAt = now.Add(min(now.Sub(time.UnixMilli(m.At))/10, maxMarkInterval))
		}
	}

	var errs []error
	for upstream, marks := range due {
		errs = append(errs, s.sweepUpstream(ctx, upstream, marks))
	}
	return errors.Join(errs...)
}

func (s MarkSweeper) sweepUpstream(ctx context.Context, upstream string, marks []*watchedMark) error {
	applied := map[string]uint64{} // read first, so that each reply is at least as new
	for _, n := range s.Fleet.Nodes() {
		applied[n.ID] = n.Position.Revision
	}

	query, cancel := context.WithTimeout(ctx, markQueryTimeout)
	defer cancel()
	report := Collect(query, s.Fleet, upstream)

	for _, m := range marks {
		if !report.hasUndone(m, applied) {
			continue
		}
		if err := s.End(ctx, m.TargetMark); err != nil {
			return err
		}
	}
	return nil
}

// hasUndone reports whether a check has replaced a mark somewhere, and the mark holds on no node that replied.
// applied has the revision of each node.
func (r Report) hasUndone(m *watchedMark, applied map[string]uint64) (undone bool) {
	for node, targets := range r.nodes {
		if applied[node] < m.revision {
			continue
		}
		for _, a := range targets[entity.RefID(m.Target)].Addresses {
			isMarked := m.Address == "" || m.Address == net.JoinHostPort(a.IP, strconv.Itoa(a.Port))
			switch {
			case !isMarked, a.Why == "":
			case a.Why != byHand:
				undone = true
			case a.Health == unhealthy:
				return false
			}
		}
	}
	return undone
}

// refresh reads the marks again if the store has changed.
func (l *markList) refresh(tx store.Tx) error {
	position := tx.Position()
	if position == l.position {
		return nil
	}

	marks := map[string]*watchedMark{}
	err := tx.List(entity.TargetMarks.Kind(), "", math.MaxInt, func(_ string, body []byte) bool {
		m := &watchedMark{revision: position.Revision}
		if json.Unmarshal(body, &m.TargetMark) == nil && !m.Healthy {
			marks[m.ID] = m
		}
		return true
	})
	if err != nil {
		return err
	}

	for id, m := range marks {
		if known := l.marks[id]; known != nil && known.At == m.At {
			marks[id] = known
			continue
		}
		body, err := tx.Get(entity.Targets.Kind(), entity.RefID(m.Target))
		var target entity.Target
		if err != nil || json.Unmarshal(body, &target) != nil {
			delete(marks, id) // no node applies it either
			continue
		}
		m.upstream = entity.RefID(target.Upstream)
	}

	*l = markList{position, marks}
	return nil
}
