package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
)

// PreviousRevision returns the revision before an operator's latest change in the client's workspace, or in any
// if it has none.
func PreviousRevision(ctx context.Context, client *local.Client) (uint64, error) {
	for row, err := range revisions(ctx, client, "") {
		if err != nil {
			return 0, err
		}
		if row.isOperatorChange() && row.Revision > 0 {
			return row.Revision - 1, nil
		}
	}
	return 0, errors.New("the history has no change by an operator to roll back")
}

// RollBack is Run with an earlier revision in place of the files.
func (a Apply) RollBack(ctx context.Context, revision uint64) error {
	path := a.Client.InWorkspace(fmt.Sprintf("/history/%d", revision))
	p, err := a.previewRollback(ctx, path)
	if err != nil {
		return fmt.Errorf("preview revision %d: %w", revision, err)
	}
	a.say("Rolling back from revision %d to %d.", p.Head, revision)
	if err := a.review(p); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	stop := a.showProgress("Rolling back and waiting for the data planes", false)
	header, err := a.Client.Send(ctx, http.MethodPost, path+"/restore", a.waitHeader(), map[string]uint64{"head": p.Head}, nil)
	stop()
	if hasStatus(err, http.StatusConflict) {
		return fmt.Errorf("%w; nothing was rolled back", err)
	}
	if err != nil {
		return err
	}
	return a.reportApplied(p, header)
}

func (a Apply) previewRollback(ctx context.Context, path string) (*syncPlan, error) {
	var body json.RawMessage
	if err := a.Client.Call(ctx, http.MethodGet, path+"/preview", nil, &body); err != nil {
		return nil, err
	}
	p := &syncPlan{}
	if err := errors.Join(json.Unmarshal(body, p), json.Unmarshal(body, &p.members)); err != nil {
		return nil, fmt.Errorf("decode the preview: %w", err)
	}
	for i, c := range p.Entities {
		if c.Workspace != "" && c.Workspace != access.DefaultWorkspace { // a rollback can span workspaces
			p.Entities[i].Parents = map[string]string{"workspace": c.Workspace}
		}
		switch c.Operation {
		case history.Created:
			p.Created++
		case history.Deleted:
			p.Deleted++
		default:
			p.Updated++
		}
	}
	return p, nil
}
