// Package history presents the change log to users: the revisions, their authors, and their changes per
// entity and field, with secrets masked. It also computes the changes needed to roll back to a
// revision. It has no data of its own, so history reaches back only as far as the store's. It never
// writes; package catalog applies rollbacks.
package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures a History. Only MaskOf may be nil.
type Options struct {
	Store store.Store
	Kinds *entity.Kinds
	Mask  Mask
	// MaskOf returns a Mask that also knows the plugins that some changes define or delete.
	MaskOf func(changes []store.Change) Mask
}

// Mask returns an entity with its secrets masked, and the paths of those secrets.
type Mask = func(kind string, o schema.Object) (schema.Object, []string)

// History reads a store's change log. It is safe for concurrent use.
type History struct {
	o Options

	mu sync.Mutex
	// scanned is the revision up to which the log has been searched for change sets that cannot be
	// undone.
	// irreversible is the newest such revision found.
	scanned      store.Position
	irreversible uint64
}

// New returns a History.
func New(o Options) (*History, error) {
	if o.Store == nil || o.Kinds == nil || o.Mask == nil {
		return nil, errors.New("history needs a store, kinds and what masks secrets")
	}
	return &History{o: o}, nil
}

// ErrFutureRevision means that the revision does not exist yet.
var ErrFutureRevision = errors.New("the revision does not exist yet")

// GoneError means that the log no longer contains the requested revision.
type GoneError struct {
	Revision uint64
	// Oldest is the oldest revision for which the same operation would succeed.
	Oldest uint64
}

func (e *GoneError) Error() string {
	if e.Revision >= e.Oldest {
		return fmt.Sprintf("revision %d changed only Kubernetes endpoints, tokens or sessions, and is no longer retained", e.Revision)
	}
	return fmt.Sprintf("revision %d is no longer retained; the oldest is %d", e.Revision, e.Oldest)
}

// Revision summarizes a change set.
type Revision struct {
	Position store.Position
	At       time.Time
	// Actor identifies who made the change, and Summary describes it. Both may be empty.
	Actor, Summary string
	Author         Author
	// OperatorChange is false for a revision of another author, and for one that changed no more than tokens
	// and sessions.
	OperatorChange bool
	// ConsumersOnly means that an operator's change touched only consumers, so that a rollback to an earlier revision keeps it.
	ConsumersOnly bool
	// Changes is the number of changed entities; the other counts break it down. If Reversible is
	// false, the log cannot distinguish creates from updates, and Created and Updated are 0.
	Changes, Created, Updated, Deleted int
	Reversible                         bool
	// Bytes is an upper bound on the data sent to data planes.
	Bytes int
	// Kinds is the number of changed entities by kind.
	Kinds map[string]int
	// First holds the first few changes. Only updates have their fields.
	First []Change
	// Omitted means that the changes exceeded the log's size limit for one revision and were not
	// recorded.
	Omitted bool
}

// List returns up to size revisions older than before, newest first. If before is 0, it starts at the
// latest revision. A non-nil workspace ID limits the list to revisions that changed that workspace.
// more reports whether there are older ones.
func (h *History) List(ctx context.Context, before uint64, size int, workspace *string) (out []Revision, more bool, err error) {
	return h.Search(ctx, Filter{Workspace: workspace}, before, size)
}

// Filter selects revisions. The zero value selects all.
type Filter struct {
	// Text must occur, ignoring case, in the actor or summary, in the kind or name of a changed entity, or in
	// the name of an existing entity that it refers to. A revision's number and an entity's ID match whole.
	Text string
	// Workspace is as in List.
	Workspace *string
	// Services, unless empty, has one that must be affected. Revision.First then has only changes that affect one.
	Services []*Service
	// Authors, unless empty, must include the author.
	Authors []Author
	// OperatorChange, unless nil, must equal Revision.OperatorChange.
	OperatorChange *bool
	// Since is the earliest time. The search ends at a revision before it, so it reads little of a long log.
	Since time.Time
}

// Search is like List, but returns only the revisions that f selects.
func (h *History) Search(ctx context.Context, f Filter, before uint64, size int) (out []Revision, more bool, err error) {
	f.Text = strings.ToLower(f.Text)
	err = h.o.Store.View(ctx, func(tx store.Tx) error {
		head := tx.Position().Revision
		oldest, err := oldestRetainedRevision(tx)
		if err != nil {
			return err
		}

		names := h.newStoredNames(tx)
		last := head
		if before > 0 {
			last = min(head, before-1)
		}

		// The log can only be read forwards, so read it in page-sized windows. One window suffices
		// unless most revisions are filtered out.
		window := windowSize(size)
		passedSince := false
		for last >= oldest && last > 0 && len(out) <= size && !passedSince {
			if err := ctx.Err(); err != nil {
				return err
			}

			first := max(oldest, last-min(last-1, window-1))
			window *= 2 // to cross a long run of dropped transient revisions
			var part []Revision
			if err := eachChangeSet(tx, first, last, func(c *store.ChangeSet) {
				window = windowSize(size)
				if c.At.Before(f.Since) {
					passedSince = true
				} else if r, found := h.match(c, f, names); found {
					part = append(part, r)
				}
			}); err != nil {
				return err
			}

			slices.Reverse(part)
			out = append(out, part...)
			last = first - 1
		}
		return nil
	})
	if err != nil {
		return nil, false, fmt.Errorf("read change log: %w", err)
	}

	if len(out) > size {
		return out[:size], true, nil
	}
	return out, false, nil
}

// match summarizes a change set if f selects it.
func (h *History) match(c *store.ChangeSet, f Filter, names *storedNames) (r Revision, found bool) {
	if len(f.Authors) > 0 && !slices.Contains(f.Authors, authorOf(c)) {
		return r, false
	}
	changes, found := h.filterChanges(c, f.Workspace)
	if !found || !h.contains(c, changes, f.Text, names) {
		return r, false
	}
	if f.OperatorChange != nil && *f.OperatorChange != h.isOperatorChange(c, changes) {
		return r, false
	}

	if len(f.Services) == 0 || c.Omitted { // what was not recorded may have affected any service
		return h.summarize(c, changes), true
	}
	affecting := h.affecting(f.Services, changes)
	if len(affecting) == 0 {
		return r, false
	}
	r = h.summarize(c, changes)
	r.First = h.summarize(c, affecting).First
	return r, true
}

// contains reports whether a revision matches the lowercase text of Search. It compares only what a summary
// shows, so that a search cannot probe for secrets.
func (h *History) contains(c *store.ChangeSet, changes []store.Change, text string, names *storedNames) bool {
	in := func(s string) bool { return strings.Contains(strings.ToLower(s), text) }
	if in(c.Actor) || in(c.Summary) || text == strconv.FormatUint(c.To.Revision, 10) {
		return true
	}
	return slices.ContainsFunc(changes, func(change store.Change) bool {
		if in(change.Kind) || change.ID == text {
			return true
		}
		summary := h.summarizeChange(c, &change)
		return in(summary.Name) || slices.ContainsFunc(summary.References, func(r Reference) bool {
			name, _ := names.get(nameKey{summary.Workspace, r.Kind, r.ID})
			return in(name)
		})
	})
}

// eachChangeSet calls fn for the retained change sets of revisions first to last.
func eachChangeSet(tx store.Tx, first, last uint64, fn func(c *store.ChangeSet)) error {
	return tx.History(first, last, func(c *store.ChangeSet) bool {
		fn(c)
		return true
	})
}

// EachRetained calls fn for every change set that the history still has, oldest first, until fn returns false.
func EachRetained(tx store.Tx, fn func(*store.ChangeSet) bool) error {
	oldest, err := oldestRetainedRevision(tx)
	if err != nil || oldest > tx.Position().Revision {
		return err
	}
	return tx.History(oldest, tx.Position().Revision, fn)
}

// windowSize returns the number of revisions to read at once for a page.
func windowSize(size int) uint64 { return uint64(max(size+1, 50)) }

// Find returns the summary of a revision. Errors are ErrFutureRevision, a *GoneError or a store error.
func (h *History) Find(ctx context.Context, n uint64) (out Revision, err error) {
	err = h.readChangeSet(ctx, n, func(_ store.Tx, c *store.ChangeSet) error {
		out = h.summarize(c, c.Changes)
		return nil
	})
	return out, err
}

// readChangeSet calls fn for the change set that created a revision.
func (h *History) readChangeSet(ctx context.Context, n uint64, fn func(tx store.Tx, c *store.ChangeSet) error) error {
	return h.o.Store.View(ctx, func(tx store.Tx) error {
		head := tx.Position().Revision
		if n > head {
			return ErrFutureRevision
		}
		oldest, err := oldestRetainedRevision(tx)
		if err != nil {
			return err
		}
		if n < oldest || n == 0 {
			return &GoneError{n, oldest}
		}
		var failed error = &GoneError{n, oldest}
		err = eachChangeSet(tx, n, n, func(c *store.ChangeSet) { failed = fn(tx, c) })
		return cmp.Or(err, failed)
	})
}

// oldestRetainedRevision finds the oldest revision in the log by binary search. It returns the latest revision plus
// one if the log is empty.
func oldestRetainedRevision(tx store.Tx) (uint64, error) {
	head := tx.Position().Revision
	low, high := uint64(1), head+1 // the oldest is in [low, high]
	for low < high {
		middle := low + (high-low)/2
		// The range is empty, because a change set can be as large as the whole configuration.
		err := tx.History(middle, middle-1, func(*store.ChangeSet) bool { return false })
		switch {
		case errors.Is(err, store.ErrCompacted):
			low = middle + 1
		case err != nil:
			return 0, err
		default:
			high = middle
		}
	}
	return low, nil
}

func (h *History) summarize(c *store.ChangeSet, changes []store.Change) Revision {
	r := Revision{
		Position:       c.To,
		At:             c.At,
		Actor:          c.Actor,
		Summary:        c.Summary,
		Changes:        len(changes),
		Reversible:     c.Reversible,
		Kinds:          map[string]int{},
		Omitted:        c.Omitted,
		Author:         authorOf(c),
		OperatorChange: h.isOperatorChange(c, changes),
	}
	r.ConsumersOnly = r.OperatorChange && h.touchesOnlyConsumers(changes)

	for i := range changes {
		change := &changes[i]
		r.Bytes += len(change.Body) + len(change.Kind) + len(change.ID)
		r.Kinds[change.Kind]++
		if len(r.First) < maxFirstChanges {
			first := h.summarizeChange(c, change)
			if first.Operation == Updated {
				first = h.diffEntity(change.Kind, change.ID, change.Before, change.Body)
			}
			r.First = append(r.First, first)
		}
		switch {
		case change.Op == store.Delete:
			r.Deleted++
		case c.Reversible && change.Before == nil:
			r.Created++
		case c.Reversible:
			r.Updated++
		}
	}
	return r
}

// maxFirstChanges is the length limit of Revision.First.
const maxFirstChanges = 5

// summarizeChange returns a change without its fields.
func (h *History) summarizeChange(c *store.ChangeSet, change *store.Change) Change {
	out := Change{Kind: change.Kind, ID: change.ID}
	body := change.Body
	switch {
	case change.Op == store.Delete:
		out.Operation = Deleted
		body = change.Before
	case c.Reversible && change.Before == nil:
		out.Operation = Created
	case c.Reversible:
		out.Operation = Updated
	}
	o := h.decodeBody(change.Kind, body)
	out.Name = h.nameOf(out.Kind, o)
	out.References = h.referencesOf(out.Kind, o)
	out.Workspace, _ = o[schema.WorkspaceID].(string)
	return out
}

func isNotFound(err error) bool { return errors.Is(err, store.ErrNotFound) }

func compareKeys(kindA, kindB, idA, idB string) int {
	return cmp.Or(strings.Compare(kindA, kindB), strings.Compare(idA, idB))
}

// filterChanges returns the changes of a change set that belong to a workspace, and reports whether
// there are any.
func (h *History) filterChanges(c *store.ChangeSet, workspace *string) ([]store.Change, bool) {
	if workspace == nil {
		return c.Changes, true
	}
	var out []store.Change
	for i := range c.Changes {
		if h.changeInWorkspace(&c.Changes[i], *workspace) {
			change := c.Changes[i]
			if change.Before != nil && !h.inWorkspace(change.Kind, nil, change.Before, workspace) {
				change.Before = nil // the ID belonged to another workspace before
			}
			out = append(out, change)
		}
	}
	return out, len(out) > 0
}

// changeInWorkspace reports whether a change belongs to a workspace. Global entities belong to none.
func (h *History) changeInWorkspace(c *store.Change, workspace string) bool {
	def := h.o.Kinds.ByKind(c.Kind)
	if def == nil || !def.Schema.Workspaceable {
		return false
	}
	body := c.Body
	if body == nil {
		body = c.Before
	}
	return workspaceOf(def, body) == workspace
}

func workspaceOf(def *entity.Def, body []byte) string {
	o, err := def.Schema.Decode(body)
	if err != nil {
		return ""
	}
	id, _ := o[schema.WorkspaceID].(string)
	return id
}
