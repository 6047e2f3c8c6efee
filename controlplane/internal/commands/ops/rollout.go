package ops

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
)

// maxRolloutOutage is how long a command that waits for a rollout retries an unavailable control plane.
const maxRolloutOutage = 2 * time.Minute

// rolloutTimeout bounds one request.
const rolloutTimeout = 2 * time.Minute

// Rollouts runs the rollout commands.
type Rollouts struct {
	Client *local.Client
	JSON   bool
	// Wait makes a command block while the rollout is running, and fail unless the rollout completes.
	Wait bool
	Out  io.Writer
}

// List prints the rollouts, the newest first.
func (c Rollouts) List(ctx context.Context) error {
	var page struct{ Data []*rollout.Rollout }
	if _, err := c.call(ctx, http.MethodGet, "", nil, &page); err != nil {
		return err
	}
	if c.JSON {
		return printJSON(c.Out, page.Data)
	}
	return rolloutTable(c.Out, page.Data...).flush()
}

// Start starts a rollout from the body of POST /rollouts. It first writes the warnings and problems of a dry
// run to messages.
func (c Rollouts) Start(ctx context.Context, request *declarative.Files, messages io.Writer) error {
	dryRun, cancel := context.WithTimeout(ctx, rolloutTimeout)
	defer cancel()
	v, _ := askVerdict(dryRun, c.Client, c.Client.InWorkspace("/rollouts?dry_run=1"), bytes.NewReader(request.JSON)) // the start reports the errors
	config := request.Embedded("config")
	for i, line := range v.Warnings {
		v.Warnings[i] = config.Locate(line)
	}
	v.Print(messages)
	err := c.callAndPrint(ctx, http.MethodPost, "", json.RawMessage(request.JSON))
	return locateInRollout(request, err)
}

// Status prints a rollout and the results of its gate checks.
func (c Rollouts) Status(ctx context.Context, id string) error {
	return c.callAndPrint(ctx, http.MethodGet, "/"+url.PathEscape(id), nil)
}

// Control sends an action, such as "abort".
func (c Rollouts) Control(ctx context.Context, id, action string) error {
	return c.callAndPrint(ctx, http.MethodPost, "/"+url.PathEscape(id)+"/"+action, nil)
}

func (c Rollouts) callAndPrint(ctx context.Context, method, path string, body any) error {
	r := &rollout.Rollout{}
	raw, err := c.call(ctx, method, path, body, r)
	for err == nil && c.Wait && r.State == rollout.Running {
		r, raw, err = c.poll(ctx, r.ID)
	}
	if err != nil {
		return err
	}

	if c.JSON {
		err = printJSON(c.Out, raw)
	} else {
		err = printGateChecks(c.Out, r)
	}
	if err == nil && c.Wait && r.State != rollout.Completed {
		return fmt.Errorf("rollout %s is %s", r.ID, r.State)
	}
	return err
}

// poll reads a rollout after a pause. It retries during an outage, which the rollout survives.
func (c Rollouts) poll(ctx context.Context, id string) (*rollout.Rollout, json.RawMessage, error) {
	began := time.Now()
	for {
		time.Sleep(500 * time.Millisecond)
		r := &rollout.Rollout{}
		raw, err := c.call(ctx, http.MethodGet, "/"+id, nil, r)
		if !isOutage(err) || ctx.Err() != nil || time.Since(began) > maxRolloutOutage {
			return r, raw, err
		}
	}
}

func (c Rollouts) call(ctx context.Context, method, path string, body, into any) (raw json.RawMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, rolloutTimeout)
	defer cancel()
	if err = c.Client.Call(ctx, method, c.Client.InWorkspace("/rollouts"+path), body, &raw); err == nil {
		return raw, json.Unmarshal(raw, into)
	}
	if index := rejectionOf(err).Index; index != nil {
		return nil, fmt.Errorf("operations[%d]: %w", *index, err)
	}
	return nil, fmt.Errorf("%s /rollouts%s: %w", method, path, err)
}

func rolloutTable(out io.Writer, list ...*rollout.Rollout) table {
	t := newTable(out, "ID", "STATE", "STAGE", "NODES", "STARTED", "REASON")
	for _, r := range list {
		t.addRow(r.ID, string(r.State), fmt.Sprintf("%d/%d", r.Stage+1, len(r.Stages)),
			strconv.Itoa(len(r.Nodes)), formatTime(int64(r.CreatedAt)), orDash(&r.Reason))
	}
	return t
}

func printGateChecks(out io.Writer, r *rollout.Rollout) error {
	t := rolloutTable(out, r)
	if len(r.Evidence.Checks) > 0 {
		t.addRow()
		t.addRow("GATE", "ROUTE", "VERDICT", "STAGED", "BASELINE")
	}
	for _, c := range r.Evidence.Checks {
		route := "(all)"
		if c.Route != nil {
			route = cmp.Or(c.Route.Name, c.Route.ID)
		}
		if c.Route == nil || c.Verdict != gate.Passed {
			t.addRow(c.Gate, route, string(c.Verdict), formatMeasurement(c.Gate, c.Staged), formatMeasurement(c.Gate, c.Baseline))
		}
	}
	return t.flush()
}

func formatMeasurement(name string, m gate.Measurement) string {
	switch name {
	case gate.Rejected, gate.LostNodes:
		return fmt.Sprintf("%.0f nodes", m.Value)
	case gate.P99:
		return fmt.Sprintf("%.1f ms", m.Value)
	}
	return fmt.Sprintf("%.1f%% of %.0f", 100*m.Value, m.Requests)
}
