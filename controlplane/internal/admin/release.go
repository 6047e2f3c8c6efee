package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	pathRelease = "/clustering/release"
	// lostWritesTimeout bounds how long a release waits for the list of lost writes.
	lostWritesTimeout = 20 * time.Second
)

var releaseSchema = &schema.Schema{
	Name: "release",
	Fields: []schema.Field{
		{Name: "force", Type: schema.Boolean, Description: "Also release nodes that serve the configuration of another store."},
	},
}

// releaseNodes tells data planes to accept the store's configuration although it is older than the one they
// serve, and responds with the writes that they lose.
func (a *API) releaseNodes(c *rest.Call) (rest.Response, error) {
	force, err := parseRelease(c)
	if err != nil {
		return rest.Response{}, err
	}
	lost, err := a.lostWrites(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}
	if c.Flags[rest.FlagDryRun] {
		r, err := a.previewRelease(force)
		if err != nil {
			return rest.Response{}, err
		}
		return rest.OK(renderRelease(c, r, lost))
	}
	r, err := a.o.Fleet.Release(c.Ctx, c.Caller.Request.UserName, force)
	if err != nil {
		return rest.Response{}, err
	}
	for _, p := range lost.Problems {
		a.o.Logger.Warn("released despite lost writes", "actor", c.Caller.Request.UserName, "id", p.Entity.ID, "problem", p.String())
	}
	return c.FinishWrite(r.Position, rest.Response{Status: http.StatusOK, Body: renderRelease(c, r, lost)})
}

func parseRelease(c *rest.Call) (force bool, err error) {
	for name := range c.Request.URL.Query() {
		if name != rest.FlagDryRun {
			return false, schema.Violate(name, "expected in the body, not in the query")
		}
	}
	in, err := c.DecodeBody(releaseSchema, nil)
	if err != nil {
		return false, err
	}
	o, err := releaseSchema.Process(in, schema.Insert, nil)
	return o["force"] == true, err
}

func (a *API) lostWrites(ctx context.Context) (problems.Report, error) {
	if a.o.Problems == nil {
		return problems.Report{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lostWritesTimeout)
	defer cancel()
	return a.o.Problems.LostWrites(ctx)
}

// previewRelease returns the nodes that a release would name.
func (a *API) previewRelease(force bool) (hub.Release, error) {
	if a.o.Position == nil {
		return hub.Release{}, rest.ErrNotFound
	}
	head, err := a.o.Position()
	if err != nil {
		return hub.Release{}, err
	}
	r := hub.Release{Position: head}
	for _, n := range a.o.Fleet.Nodes() {
		ours := n.Position.Lineage == head.Lineage
		foreign := n.State == hub.Refused && !ours && n.Position.Lineage != ""
		switch {
		case ours && n.State == hub.Held, foreign && force:
			r.Released = append(r.Released, n.ID)
		case foreign:
			r.Foreign = append(r.Foreign, n.ID)
		}
	}
	return r, nil
}

func renderRelease(c *rest.Call, r hub.Release, lost problems.Report) schema.Object {
	listed := []listedProblem{}
	for _, p := range visibleProblems(c, lost.Problems) {
		listed = append(listed, listedProblem{p, p.String()})
	}
	return schema.Object{
		"position": hub.PositionJSON(r.Position), "released": append([]string{}, r.Released...), "foreign": append([]string{}, r.Foreign...),
		"lost_writes": listed, "incomplete": lost.Incomplete,
	}
}
