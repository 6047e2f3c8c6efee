package changes

import (
	"maps"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/lockout"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PreviewSchema describes the response to a dry run, which lists problems of the given schema.
func PreviewSchema(problem openapi.Schema) openapi.Schema {
	members := openapi.Members{rest.ParamFingerprint + "?": openapi.String, rest.ParamOffset + "?": openapi.String}
	return openapi.Named("preview", openapi.Extend(reviewSchema(problem), members))
}

// reviewSchema describes what all previews have.
func reviewSchema(problem openapi.Schema) openapi.Schema {
	return openapi.Extend(openapi.Object(countMembers()), openapi.Members{
		"revision":             openapi.Integer,
		"changes":              openapi.Integer,
		"entities":             openapi.Array(changeSchema()),
		"effect?":              effectSchema(),
		"impact?":              openapi.Named("impact", openapi.Like(impact.Report{})),
		memberLockout + "?":    lockoutSchema(),
		"problems?":            openapi.Array(problem),
		"problems_incomplete?": openapi.Boolean,
	})
}

func lockoutSchema() openapi.Schema {
	s := openapi.Like(lockout.Report{})
	s["description"] = "The recorded callers whom the change would refuse. It is absent if the change narrows no access. " +
		"refused has those who lose all of a route, and may_be_refused those who lose a part of it. A null consumer stands for anonymous callers. " +
		"A cause is route_deleted, route_narrowed, service_disabled, no_service, consumer_deleted, credential_removed, no_credential, " +
		"not_allowed or terminated. unjudged names the guards that may refuse others. " +
		"Empty lists do not prove that nobody is refused: the record may lack calls before recorded_since, and those of the last minute."
	return openapi.Named("lockout", s)
}

func countMembers() openapi.Members {
	return openapi.Members{"created": openapi.Integer, "updated": openapi.Integer, "deleted": openapi.Integer}
}

// changeSchema describes what renderChange returns, and what previews add to it.
func changeSchema() openapi.Schema {
	text := openapi.Nullable(openapi.String)
	field := openapi.Object(openapi.Members{
		"field":  openapi.String,
		"before": openapi.Any,
		"after":  openapi.Any,
		"secret": openapi.Boolean,
		"names?": openapi.Map(openapi.String),
	})
	return openapi.Named("change", openapi.Object(openapi.Members{
		"operation":               text,
		"kind":                    openapi.String,
		"id":                      openapi.String,
		"name":                    text,
		"workspace":               text,
		"references?":             openapi.Array(openapi.Like(schema.Object{"field": "", "kind": "", "id": "", "name": nil})),
		"fields?":                 openapi.Array(field),
		memberChangedFields + "?": openapi.Strings,
		"revoked_in?":             openapi.Integer,
		"warnings?":               openapi.Strings,
		"notes?":                  openapi.TypeOf[[]string](),
		"parents?":                openapi.Map(openapi.String),
	}))
}

// effectSchema describes a data plane's report, to which another version may add members.
func effectSchema() openapi.Schema {
	route := openapi.Open(openapi.Members{"id": openapi.String, "name": openapi.String})
	line := openapi.Open(openapi.Members{
		"route":    route,
		"request":  openapi.String,
		"winner":   openapi.Nullable(route),
		"url?":     openapi.String,
		"status?":  openapi.Integer,
		"plugins":  openapi.TypeOf[[]string](),
		"text":     openapi.String,
		"warning?": openapi.String,
	})

	return openapi.Named("effect", openapi.Open(openapi.Members{
		"routes":       openapi.Nullable(openapi.Array(line)),
		"total?":       openapi.Schema{"type": "integer", "description": "The number of changed routes, including those that are not listed."},
		"warnings?":    openapi.Schema{"type": "integer", "description": "How many of those have a warning."},
		"incomplete?":  openapi.Schema{"type": "boolean", "description": "The data plane stopped after 3 seconds."},
		"unavailable?": openapi.Schema{"type": "string", "description": "Why there are no lines. The counts are then absent."},
	}))
}

// Operations describes the package's endpoints for the OpenAPI document. Previews list problems of the given schema.
func Operations(problem openapi.Schema) openapi.Operations {
	all := configOperations(problem)
	maps.Copy(all, historyOperations(problem))
	maps.Copy(all, transactionOperations(PreviewSchema(problem)))
	return all
}

// documentBody describes a request with a declarative file, which may be the text of the member "config".
func documentBody() openapi.Schema {
	return openapi.Either(documentSchema(), openapi.Object(openapi.Members{"config": openapi.String}))
}

// documentSchema describes a declarative file, whose other members are lists of entities.
func documentSchema() openapi.Schema {
	document := openapi.Open(openapi.Members{
		"_format_version": openapi.String,
		"_transform?":     openapi.Boolean,
		"_workspace?":     openapi.String,
		"_info?":          openapi.AnyObject,
	})
	document["additionalProperties"] = true
	return document
}

func configOperations(problem openapi.Schema) openapi.Operations {
	preview := PreviewSchema(problem)
	synced := openapi.Object(countMembers())
	syncPreview := openapi.Extend(preview, openapi.Members{"fingerprint": openapi.String, "attached": openapi.Integer, "skip_consumers": openapi.Boolean})
	merged := openapi.Object(openapi.Members{
		"created":              openapi.Integer,
		"updated":              openapi.Integer,
		"problems?":            openapi.Array(problem),
		"problems_incomplete?": openapi.Boolean,
	})
	dryRun := openapi.FlagParameter(rest.FlagDryRun, "Dry run: change nothing and return 200 with a field-level diff.")

	return openapi.Operations{
		"GET /config": {Summary: "Export the whole configuration", Responses: openapi.OK(openapi.Object(openapi.Members{"config": openapi.String}))},
		"POST /config": {
			Summary: "Replace the whole configuration",
			Parameters: openapi.Shared([]any{
				openapi.FlagParameter(rest.FlagCheckHash, "Return 304 if the document matches the current configuration."),
				openapi.FlagParameter(rest.FlagFlattenErrors, "List errors by entity."),
				dryRun,
				openapi.Parameter(rest.ParamOffset, "With dry_run: the offset of an earlier dry run, to list the changes that it left out.", openapi.String),
				openapi.FlagParameter(rest.FlagMerge, "Merge: overwrite entities with the same id or name, keep the rest, and return 200 with change counts."),
			}, "If-Match", "Wait", "Effect"),
			Body:       documentBody(),
			TextBodies: rest.YAMLTypes,
			Responses: openapi.Responses{
				http.StatusOK:          openapi.Either(preview, merged),
				http.StatusCreated:     openapi.Map(openapi.Map(openapi.AnyObject)), // the entities, by kind and id
				http.StatusNotModified: nil,
			},
		},
		"GET " + rest.PathSync: {
			Summary: "Dump a workspace as a minimal document",
			Parameters: []any{
				openapi.Parameter("tags", "Only the entities with all of these tags, separated by commas.", openapi.String),
				openapi.BoolParameter("skip_consumers", "Leave out consumers, their groups and what belongs to them."),
				openapi.BoolParameter("no_ids", "Leave out ids."),
			},
			Responses: openapi.OK(documentSchema()),
		},
		"POST " + rest.PathSync: {
			Summary: "Make a workspace, or its tagged part, match a document",
			Parameters: openapi.Shared([]any{
				dryRun,
				openapi.Parameter(rest.ParamFingerprint, "Write only if the changes are those of the dry run that returned it.", openapi.String),
			}, "If-Match", "Wait", "Effect"),
			Body:       documentBody(),
			TextBodies: rest.YAMLTypes,
			Responses:  openapi.OK(openapi.Either(synced, syncPreview)),
		},
	}
}

func transactionOperations(preview openapi.Schema) openapi.Operations {
	operations := openapi.Array(openapi.Object(openapi.Members{
		"method": openapi.Enum(http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete),
		"path":   openapi.String,
		"body?":  openapi.Nullable(openapi.AnyObject),
	}))
	operations["minItems"] = 1
	operations["maxItems"] = batch.MaxOperations

	result := openapi.Object(openapi.Members{"status": openapi.Integer, "body": openapi.Nullable(openapi.AnyObject)})
	applied := openapi.Object(openapi.Members{"revision": openapi.Integer, "results": openapi.Array(result)})
	dryRun := openapi.FlagParameter(rest.FlagDryRun, "Change nothing, and return the diff and the traffic that it would touch.")

	stages := openapi.Array(openapi.Optional(openapi.TypeOf[rollout.Stage]()))
	stages["minItems"] = 1
	start := openapi.Object(openapi.Members{
		"operations?":  operations,
		"config?":      openapi.Either(documentSchema(), openapi.String),
		"fingerprint?": openapi.String,
		"gates?":       openapi.Optional(openapi.TypeOf[gate.Settings]()),
		"stages":       stages,
	})
	startFlags := []any{dryRun, openapi.FlagParameter(rest.FlagMerge, "Merge config into the configuration instead of replacing it.")}

	state := openapi.Named("rollout", openapi.Extend(openapi.TypeOf[rolloutBody](), openapi.Members{
		"entities?": openapi.Nullable(openapi.Array(changeSchema())),
		"effect?":   effectSchema(),
	}))
	control := func(summary string, parameters ...any) openapi.Operation {
		return openapi.Operation{Summary: summary, Parameters: openapi.Shared(parameters, "Wait"), Responses: openapi.OK(state)}
	}

	return openapi.Operations{
		"POST " + rest.PathBatch: {
			Summary:    "Apply operations as one revision, all or nothing",
			Parameters: openapi.Shared([]any{dryRun}, "If-Match", "Wait", "Effect"),
			Body:       openapi.Object(openapi.Members{"operations": operations}),
			Responses:  openapi.OK(openapi.Either(applied, preview)),
		},
		"POST " + rest.PathRollouts: {
			Summary:    "Start a staged rollout of operations or a declarative config",
			Parameters: openapi.Shared(startFlags, "If-Match", "Wait", "Effect"),
			Body:       start,
			Responses:  openapi.Responses{http.StatusOK: preview, http.StatusCreated: state},
		},
		"GET " + rest.PathRollouts:             {Summary: "List rollouts", Responses: openapi.OK(openapi.Page(state))},
		"GET " + rest.PathRollout:              {Summary: "Get a rollout and its evidence", Responses: openapi.OK(state)},
		"POST " + rest.PathRollout + "/abort":  control("Roll a rollout back"),
		"POST " + rest.PathRollout + "/pause":  control("Pause a rollout"),
		"POST " + rest.PathRollout + "/resume": control("Resume a rollout"),
		"POST " + rest.PathRollout + "/promote": control("Start the next stage of a rollout, or complete it",
			openapi.FlagParameter(rest.FlagFull, "Skip all remaining stages.")),
	}
}

func historyOperations(problem openapi.Schema) openapi.Operations {
	count := openapi.Nullable(openapi.Integer)
	number := openapi.Nullable(openapi.Number)
	revision := openapi.Extend(openapi.Like(renderRevision(&history.Revision{})), openapi.Members{
		"committed_at": number,
		"kinds":        openapi.Map(openapi.Integer),
		"changes":      count,
		"size":         count,
		"created":      count,
		"updated":      count,
		"deleted":      count,
	})
	revision["description"] = "author is operator, gateway or kubernetes, and actor is the user's name. " +
		"operator_change marks what sluice history lists, and consumers_only marks changes such as a new API key."
	request := openapi.Nullable(openapi.Like(renderAuditRequest(nil)))

	listed := openapi.Extend(revision, openapi.Members{"restorable": openapi.Boolean, "first": openapi.Array(changeSchema())})
	diff := openapi.Extend(revision, openapi.Members{"request": request, "entities": openapi.Array(changeSchema())})
	counted := openapi.Extend(revision, openapi.Members{
		"nodes":           openapi.Like(schema.Object{"applied": 0, "refused": 0, "missing": 0}),
		"last_applied_ms": number,
	})

	node := openapi.Extend(openapi.Like(renderNodes([]nodelist.NodeRevision{{}}, time.Time{}, false)[0]), openapi.Members{
		"at":       number,
		"after_ms": number,
		"errors?":  openapi.Array(openapi.Like(schema.Object{"kind": "", "id": "", "name": nil, "field": nil, "message": ""})),
	})
	applied := openapi.Extend(counted, openapi.Members{
		"position": openapi.Nullable(openapi.Position),
		"known":    openapi.Boolean,
		"applied":  openapi.Array(node),
		"refused":  openapi.Array(node),
		"missing":  openapi.Array(node),
		"request":  request,
	})

	kept := openapi.Schema{"type": "array", "items": openapi.Integer, "description": "The later revisions that stay, because they changed only consumers."}
	preview := openapi.Extend(reviewSchema(problem), openapi.Members{
		"head":                 openapi.Integer,
		"position":             openapi.Nullable(openapi.Position),
		optionAlone:            openapi.Boolean,
		optionSkipConsumers:    openapi.Boolean,
		optionIncludeConsumers: openapi.Boolean,
		memberKept:             kept,
		"warnings":             openapi.Strings,
		"refusal":              openapi.Nullable(openapi.Schema{"type": "string", "description": "Why the rollback would fail."}),
		"refusal_error?":       openapi.AnyObject,
		"permitted":            openapi.Schema{"type": "boolean", "description": "Whether you may make the rollback."},
		"first_undone":         count,
	})
	filters := []any{
		openapi.Parameter(paramService, "Name or id of a service. Lists only the revisions that affected it.", openapi.String),
		openapi.Parameter(paramRoute, "Name or id of a route. Lists only the revisions that affected it.", openapi.String),
		openapi.Parameter(paramAuthor, "Lists only the revisions of these authors: operator, gateway or kubernetes, separated by commas.", openapi.String),
		openapi.BoolParameter(paramOperatorChange, "Lists only the revisions whose operator_change has this value."),
		openapi.Parameter(paramSince, "Unix time in seconds. Leaves out earlier revisions.", openapi.Integer),
	}

	return openapi.Operations{
		"GET /clustering/revisions": {
			Summary:    "List revisions and how many data planes have applied them",
			Parameters: openapi.Paging(),
			Responses:  openapi.OK(openapi.Page(counted)),
		},
		"GET /clustering/revisions/{revision}": {Summary: "Get which data planes applied a revision, and when", Responses: openapi.OK(applied)},
		"GET " + pathHistory: {
			Summary:    "List changes with their author and time",
			Parameters: openapi.Shared(filters, "size", "offset", "search"),
			Responses:  openapi.OK(openapi.Extend(openapi.Page(listed), openapi.Members{"oldest_restorable": openapi.Integer})),
		},
		"GET " + pathHistory + "/{revision}": {Summary: "Get a revision's field-level diff", Responses: openapi.OK(diff)},
		"GET " + PathRollbackPreview: {
			Summary: "Preview a rollback to a revision",
			Parameters: openapi.Shared([]any{
				openapi.BoolParameter(optionAlone, "Undo only this revision, and keep the later ones."),
				openapi.BoolParameter(optionSkipConsumers, "Leave consumers, their groups and what belongs to them alone."),
				openapi.BoolParameter(optionIncludeConsumers, "Also undo the revisions that changed only consumers, such as sign-ups and revocations."),
			}, "Effect"),
			Responses: openapi.OK(preview),
		},
		"POST " + PathRestore: {
			Summary:    "Roll back to a revision",
			Parameters: openapi.Shared(nil, "Wait", "Effect"),
			Body:       openapi.Input(restoreSchema),
			Responses:  openapi.OK(openapi.Extend(openapi.Like(schema.Object{"restored": 0, "revision": 0, "changes": 0}), openapi.Members{memberKept: kept})),
		},
	}
}
