package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/changes"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/lockout"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	pathProblems = "/clustering/problems"
	// maxListedProblems bounds the problems of each check in a response.
	maxListedProblems = 100
	// maxWarningBytes keeps the headers within the 4 KiB that nginx allows an upstream by default.
	maxWarningBytes = 2048
)

var problemParameters = [][2]string{
	{"service", "Only the problems of this service and its routes and plugins, by id or name."},
	{"route", "Only the problems of this route and its plugins, by id or name."},
}

type listedProblem struct {
	*problems.Problem
	Text string `json:"text"`
}

// listProblems responds with the problems of the workspace in the path, or of the whole gateway.
func (a *API) listProblems(c *rest.Call) (rest.Response, error) {
	if a.o.Problems == nil {
		return rest.Response{}, rest.ErrNotFound
	}

	ids, err := parseProblemQuery(c)
	if err != nil {
		return rest.Response{}, err
	}

	report, err := a.o.Problems.List(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}

	selected := func(list []*problems.Problem) []*problems.Problem {
		return slices.DeleteFunc(visibleProblems(c, list), func(p *problems.Problem) bool {
			otherService := ids["service"] != "" && ids["service"] != p.Entity.Service
			otherRoute := ids["route"] != "" && ids["route"] != p.Entity.Route
			return otherService || otherRoute
		})
	}
	found := selected(report.Problems)
	data := renderProblems(found)

	return rest.OK(struct {
		Data       []listedProblem `json:"data"`
		Total      int             `json:"total"`
		Incomplete bool            `json:"incomplete"`
		Recovered  []recovery      `json:"recovered,omitempty"`
	}{data, len(found), report.Incomplete || len(data) < len(found), renderRecoveries(selected(report.Recovered))})
}

// recovery is a service that has succeeded since its failures.
type recovery struct {
	Entity  problems.Entity `json:"entity"`
	Message string          `json:"message"`
	Text    string          `json:"text"`
}

func renderRecoveries(recovered []*problems.Problem) (list []recovery) {
	for _, p := range recovered[:min(len(recovered), maxListedProblems)] {
		list = append(list, recovery{p.Entity, p.Message, p.Entity.String() + ": " + p.Message})
	}
	return list
}

// parseProblemQuery returns the IDs that the filters select, by parameter.
func parseProblemQuery(c *rest.Call) (map[string]string, error) {
	ids := map[string]string{}
	for name, values := range c.Request.URL.Query() {
		switch {
		case name != "service" && name != "route":
			return nil, rest.NewError(http.StatusBadRequest, name+": unknown field")
		case len(values) != 1 || values[0] == "":
			return nil, rest.NewError(http.StatusBadRequest, name+": expected one value")
		case rest.IsUUID(values[0]):
			ids[name] = strings.ToLower(values[0])
		default:
			o, err := c.FindEntity(c.Kinds().ByKind(name+"s"), values[0])
			if err != nil {
				return nil, err
			}
			ids[name] = schema.GetString(o, "id")
		}
	}

	return ids, nil
}

// reportProblems makes a write of the configuration report its problems: in the body of a dry run or of
// "config db_import", and otherwise in warning headers.
func (a *API) reportProblems(handle rest.Handler) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		dryRun := c.Flags[rest.FlagDryRun] || c.Pattern == changes.PathRollbackPreview
		if a.o.Problems == nil || (!changes.WritesConfiguration(c) && c.Pattern != changes.PathRollbackPreview) {
			return handle(c)
		}

		isImport := c.Local && c.Pattern == "/config" && c.Flags[rest.FlagMerge]
		var change problems.Change
		switch {
		case dryRun || c.Pattern == rest.PathRollouts:
			change = a.o.Problems.Draft()
		case isImport:
			change = a.o.Problems.Load(c.Ctx)
		case c.Flags[impact.HeaderEffect]:
			change = a.o.Problems.ReviewedWrite(c.Ctx)
		default:
			change = a.o.Problems.Write()
		}

		inBody := dryRun || isImport
		ctx := c.Ctx // a handler may replace it with one that ends earlier
		var warnings []string
		if a.o.FleetWarnings != nil {
			warnings = a.o.FleetWarnings()
		}

		c.Ctx = batch.Observe(ctx, change.Observe)
		out, err := handle(c)
		if err != nil || out.Status >= http.StatusBadRequest {
			return out, err
		}

		prependWarnings(c.Writer.Header(), warnings)

		found, err := change.Problems(ctx)
		if err != nil && ctx.Err() == nil { // the write has succeeded anyway
			a.o.Logger.Warn("cannot check a write for problems", "error", err)
		}

		found = visibleProblems(c, found)
		if body, ok := out.Body.(schema.Object); ok && inBody && len(found) > 0 {
			listed := renderProblems(found)
			body["problems"] = listed
			if len(listed) < len(found) {
				body["problems_incomplete"] = true
			}
		} else {
			addWarnings(c.Writer.Header(), found)
		}
		return out, nil
	}
}

// newJudge returns nil unless calls are recorded, and problems are checked.
func newJudge(o *Options) *lockout.Judge {
	if o.Usage.Ledger == nil || o.Problems == nil || o.Batches == nil {
		return nil
	}
	return lockout.New(lockout.Options{
		View:     o.Batches.ViewCached,
		Outline:  o.Problems.Outline,
		Plugins:  o.Plugins,
		Callers:  o.Usage.Ledger,
		LastUses: o.Usage.Ledger.LastUses,
		Logger:   o.Logger,
	})
}

// prependWarnings puts lines before the other warnings, so that the limit never drops them.
func prependWarnings(h http.Header, lines []string) {
	if len(lines) == 0 {
		return
	}
	all := slices.Concat(lines, h[rest.HeaderWarning])
	h[rest.HeaderWarning] = all[:min(len(all), rest.MaxWarnings)]
}

func addWarnings(h http.Header, found []*problems.Problem) {
	size := 0
	for _, p := range found {
		line := rest.HeaderSafe(p.String())
		size += len(line)
		if size > maxWarningBytes || len(h[rest.HeaderWarning]) >= rest.MaxWarnings {
			return
		}
		h.Add(rest.HeaderWarning, line)
	}
}

// visibleProblems removes what the caller may not read. It modifies found.
func visibleProblems(c *rest.Call, found []*problems.Problem) []*problems.Problem {
	found = slices.DeleteFunc(found, func(p *problems.Problem) bool { return !canRead(c, &p.Entity) })
	for _, p := range found {
		if !canRead(c, &p.Related) {
			p.Related = problems.Entity{}
		}
		hideUnreadableScope(c, &p.Entity)
		hideUnreadableScope(c, &p.Related)
	}
	return found
}

// hideUnreadableScope removes the names of a plugin's route, service and consumer unless the caller may read them.
func hideUnreadableScope(c *rest.Call, e *problems.Entity) {
	if !c.CanRead(e.Workspace, "/routes") || !c.CanRead(e.Workspace, "/services") {
		e.On = ""
	}
	if e.For != nil && !canRead(c, e.For) {
		e.For = nil
	}
}

func canRead(c *rest.Call, e *problems.Entity) bool {
	only := c.WorkspaceFilter()
	def := c.Kinds().ByKind(e.Kind)
	reads := e.RecordReads()
	switch {
	case reads != nil:
		inScope := only == nil || (reads[0].Area == access.RBAC && *only == e.WorkspaceID)
		isDenied := func(read access.Attributes) bool {
			return c.Caller.Grant != nil && !c.Caller.Grant.Principal.Allows(read)
		}
		return inScope && !slices.ContainsFunc(reads, isDenied)
	case def == nil: // a data plane or dependency
		return only == nil && c.CanReadDataPlanes()
	case def == entity.CACertificates && only != nil: // all workspaces share them
		return c.CanReadEntity(c.WorkspaceName, def, schema.Object{"id": e.ID})
	case only != nil && *only != e.WorkspaceID:
		return false
	}

	return c.CanReadEntity(e.Workspace, def, schema.Object{def.Schema.EndpointKey: e.Key, "id": e.ID})
}

func renderProblems(found []*problems.Problem) []listedProblem {
	list := []listedProblem{}
	counts := map[string]int{}
	for _, p := range found {
		counts[p.Check]++
		if counts[p.Check] <= maxListedProblems {
			list = append(list, listedProblem{p, p.String()})
		}
	}
	return list
}
