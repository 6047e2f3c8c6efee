package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
)

// Rollback is the revision to return to, or with Alone the only one to undo.
type Rollback struct {
	Revision uint64
	Alone    bool
	// IncludeConsumers also undoes the revisions that changed only consumers.
	IncludeConsumers bool `json:"include_consumers"`

	// summary is that of the revision, if UndoLatest has chosen it.
	summary string
}

// rollbackPlan is the preview of a Rollback.
type rollbackPlan struct {
	syncPlan
	Rollback

	// Head is the latest revision.
	Head uint64
	// FirstUndone is the first of the operators' changes that are undone, or 0 unless there are several.
	FirstUndone   uint64 `json:"first_undone"`
	SkipConsumers bool   `json:"skip_consumers"`
	// Kept lists the later revisions that stay, because they changed only consumers.
	Kept []uint64 `json:"kept_revisions"`
	// Refusal is the reason why the rollback would fail, or "".
	Refusal string

	header http.Header
}

// UndoLatest undoes an operator's latest change in the client's workspace, or in any if it has none.
func (a Apply) UndoLatest(ctx context.Context) error {
	row, err := a.latestChange(ctx)
	if err != nil {
		return err
	}

	staged, err := a.unfinishedRolloutAfter(ctx, row.Revision)
	switch {
	case err != nil:
		return err
	case staged != nil && staged.Active():
		return fmt.Errorf(`the latest change is staged by a rollout: undo it with "rollout abort %s"`, staged.ID)
	case staged != nil:
		a.say("The latest change was rollout %s, which is already rolled back. To undo the change before it, pass --only %d.", staged.ID, row.Revision)
		return a.RollBack(ctx, Rollback{Revision: staged.Revision, Alone: true})
	case row.ConsumersOnly && row.isSingleWrite():
		choice := fmt.Sprintf("the latest change, revision %d (%s), may be a sign-up or a revocation: pass --only %[1]d to undo it, "+
			"or --skip-consumers to undo the latest other change", row.Revision, row.describeChanges())
		if a.Answers == nil {
			return errors.New(choice)
		}
		a.say("warning: %s", choice)
	}

	return a.RollBack(ctx, Rollback{Revision: row.Revision, Alone: true, summary: orDash(row.Summary)})
}

func (a Apply) latestChange(ctx context.Context) (*revisionRow, error) {
	for row, err := range revisions(ctx, a.Client, "") {
		if err != nil {
			return nil, err
		}
		isSkipped := row.ConsumersOnly && a.SkipConsumers
		if row.Revision > 0 && row.OperatorChange && !isSkipped {
			return row, nil
		}
	}
	return nil, errors.New("the history has no change by an operator to roll back")
}

// unfinishedRolloutAfter returns the newest rollout if it began after a revision and has not been committed, or else nil.
func (a Apply) unfinishedRolloutAfter(ctx context.Context, revision uint64) (*rollout.Rollout, error) {
	var page struct{ Data []*rollout.Rollout }
	err := a.Client.Call(ctx, http.MethodGet, a.Client.InWorkspace("/rollouts"), nil, &page)
	if hasStatus(err, http.StatusForbidden, http.StatusNotFound) { // then the caller has started none
		return nil, nil
	}
	if err != nil || len(page.Data) == 0 {
		return nil, err
	}
	if newest := page.Data[0]; newest.FirstRevision > revision && newest.State != rollout.Completed {
		return newest, nil
	}
	return nil, nil
}

// RollBack is Run with an earlier revision in place of the files.
func (a Apply) RollBack(ctx context.Context, r Rollback) error {
	p, err := a.previewRollback(ctx, r)
	if err != nil {
		return err
	}

	switch {
	case r.summary != "":
		a.say("Undoing revision %d: %s.", r.Revision, rest.HeaderSafe(r.summary))
	case r.Alone:
		a.say("Undoing revision %d.", r.Revision)
	default:
		a.say("Rolling back from revision %d to %d.", p.Head, r.Revision)
	}
	if len(p.Kept) > 0 && !p.SkipConsumers {
		a.say("Keeping %s, which changed only consumers. --include-consumers undoes such revisions too.", describeRevisions(p.Kept))
	}
	a.reportWarnings(&p.syncPlan, p.header, func(line string) string { return line })
	if err := a.show(&p.syncPlan); err != nil {
		return err
	}

	if p.Refusal != "" && r.Alone {
		return fmt.Errorf("%s; nothing was rolled back: to undo the later changes too, roll back to revision %d", p.Refusal, r.Revision-1)
	}
	if p.Refusal != "" {
		return fmt.Errorf("%s; nothing was rolled back", p.Refusal)
	}
	if p.Changes == 0 && r.summary != "" {
		return errors.New(`the latest change cannot be undone: choose a revision from "history"`)
	}

	question := applyQuestion
	first, offered := a.firstAlone(ctx, p)
	if offered {
		a.say("This undoes several changes. \"rollback --only %d\" undoes only the first.", first.Revision)
		question = fmt.Sprintf("Apply these changes, or undo only revision %d? [y/N/only] ", first.Revision)
	}

	answer := a.ask(&p.syncPlan, question)
	if offered && (answer == "o" || answer == "only") {
		return a.RollBack(ctx, first)
	}
	if err := requireYes(answer); err != nil {
		return err
	}

	return a.commitRollback(ctx, p)
}

// describeRevisions returns a text such as "revisions 4, 5, 6, 7, 8 and 20 more".
func describeRevisions(list []uint64) string {
	const shown = 5
	if len(list) == 1 {
		return fmt.Sprint("revision ", list[0])
	}

	var numbers []string
	for _, revision := range list[:min(len(list), shown)] {
		numbers = append(numbers, strconv.FormatUint(revision, 10))
	}
	text := "revisions " + strings.Join(numbers, ", ")
	if len(list) > shown {
		text += fmt.Sprintf(" and %d more", len(list)-shown)
	}
	return text
}

// firstAlone returns the rollback of only the first change that a plan undoes, if nothing later depends on it.
func (a Apply) firstAlone(ctx context.Context, p *rollbackPlan) (first Rollback, possible bool) {
	if p.FirstUndone == 0 {
		return first, false
	}
	first = Rollback{Revision: p.FirstUndone, Alone: true}
	a.Effect = false // this preview is not shown
	alone, err := a.previewRollback(ctx, first)
	return first, err == nil && alone.Refusal == "" && alone.Changes > 0
}

func (a Apply) commitRollback(ctx context.Context, p *rollbackPlan) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	request := map[string]any{"head": p.Head, "alone": p.Alone, "skip_consumers": p.SkipConsumers, "include_consumers": p.IncludeConsumers}
	stop := a.showProgress("Rolling back and waiting for the data planes", false)
	path := a.Client.InWorkspace(fmt.Sprintf("/history/%d/restore", p.Revision))
	header, err := a.Client.Send(ctx, http.MethodPost, path, waitHeader(a.WaitTimeout), request, nil)
	stop()
	if hasStatus(err, http.StatusConflict) {
		return fmt.Errorf("%w; nothing was rolled back", err)
	}
	if err != nil {
		return err
	}
	return a.reportApplied(&p.syncPlan, header)
}

func (a Apply) previewRollback(ctx context.Context, r Rollback) (*rollbackPlan, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	query := url.Values{
		"alone":             {strconv.FormatBool(r.Alone)},
		"skip_consumers":    {strconv.FormatBool(a.SkipConsumers)},
		"include_consumers": {strconv.FormatBool(r.IncludeConsumers)},
	}
	path := a.Client.InWorkspace(fmt.Sprintf("/history/%d/preview?%s", r.Revision, query.Encode()))
	var body json.RawMessage

	header, err := a.Client.Send(ctx, http.MethodGet, path, a.previewHeader(), nil, &body)
	if err != nil {
		return nil, fmt.Errorf("preview revision %d: %w", r.Revision, err)
	}

	p := &rollbackPlan{header: header}
	if err := errors.Join(json.Unmarshal(body, p), json.Unmarshal(body, &p.members)); err != nil {
		return nil, fmt.Errorf("decode the preview: %w", err)
	}

	p.completeRows()
	return p, nil
}

// completeRows names the workspaces, which a rollback can span, and counts the changes.
func (p *rollbackPlan) completeRows() {
	counts := map[string]int{}
	for i := range p.Entities {
		c := &p.Entities[i]
		counts[c.Operation]++
		if c.Workspace == "" || c.Workspace == access.DefaultWorkspace {
			continue
		}
		if c.Parents == nil {
			c.Parents = map[string]string{}
		}
		c.Parents["workspace"] = c.Workspace
	}
	p.Created = counts[history.Created]
	p.Updated = counts[history.Updated]
	p.Deleted = counts[history.Deleted]
}
