package usageapi

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Operations describes the package's endpoints for the OpenAPI document.
func Operations() openapi.Operations {
	text := openapi.Nullable(openapi.String)
	consumer := openapi.Like(schema.Object{"id": "", "username": nil, "custom_id": nil})
	quota := quotaSchema()
	incomplete := openapi.Nullable(openapi.Schema{"type": "string", "description": "Why the counts may be too low, if data planes cannot deliver theirs."})

	row := openapi.Extend(openapi.Like(renderRequests(usage.Requests{})), openapi.Members{"consumer": consumer})
	list := openapi.Extend(openapi.Page(row), openapi.Members{
		"from":           openapi.String,
		"to":             openapi.String,
		"incomplete":     incomplete,
		"total?":         openapi.Like(renderTotal(usage.Requests{}, 0)),
		"quotas_unread?": openapi.Schema{"type": "integer", "description": "With sort_by=quota: the consumers left unsorted at the end after 10 seconds."},
	})

	quotas := openapi.Object(openapi.Members{
		"consumer":       openapi.Object(openapi.Members{"id": openapi.String}),
		"quotas":         openapi.Array(quota),
		"quotas_unknown": text,
		"main_quota":     openapi.Nullable(quota),
	})
	quotas["description"] = "main_quota is the consumer's enforced quota with the longest window."

	seconds := openapi.Nullable(openapi.Integer)
	credential := openapi.Object(openapi.Members{
		"id":           openapi.String,
		"kind":         openapi.String,
		"created_at":   openapi.Nullable(openapi.Number),
		"ttl":          seconds,
		"last_used_at": seconds,
	})
	details := openapi.Extend(openapi.Like(renderDays(nil)), openapi.Members{
		"consumer":       consumer,
		"credentials":    openapi.Array(credential),
		"incomplete":     incomplete,
		"quotas":         openapi.Array(quota),
		"quotas_unknown": text,
	})
	details["description"] = "requests and statuses cover the last 35 days, and days has them for each UTC date, oldest first. 429 is counted apart from 4xx. " +
		"A credential's last_used_at is null without a recorded use in 400 days. " +
		"A quota's reset is in seconds, and replaces lists the configs that it overrides. A limit per credential has a quota for each credential. " +
		"quotas_unknown says why quotas is empty, if no data plane reported them."

	return openapi.Operations{
		"GET " + PathList: {
			Summary:      "List consumers by requests",
			Parameters:   openapi.Query(listParameters, "size"),
			Responses:    openapi.OK(list),
			TextResponse: "text/csv",
		},
		"GET " + PathQuotas: {
			Summary:    "Get the quotas of several consumers",
			Parameters: openapi.Query(quotaParameters),
			Responses:  openapi.OK(openapi.Object(openapi.Members{"data": openapi.Array(quotas)})),
		},
		"GET " + PathCallers: {
			Summary:    "List the consumers that a route has served",
			Parameters: openapi.Query(callParameters, "size"),
			Responses:  openapi.OK(callsSchema(openapi.Members{"consumer": openapi.Nullable(consumer)})),
		},
		"GET " + PathCalled: {
			Summary:    "List the routes that have served a consumer",
			Parameters: openapi.Query(callParameters, "size"),
			Responses:  openapi.OK(callsSchema(openapi.Members{"route": openapi.Like(schema.Object{"id": "", "name": nil})})),
		},
		"GET " + PathConsumer:    {Summary: "Get a consumer's usage and quotas", Responses: openapi.OK(openapi.Named("consumer_usage", details))},
		"DELETE " + PathConsumer: {Summary: "Reset a consumer's quotas", Responses: openapi.NoContent()},
	}
}

// callsSchema returns a page of calls, whose rows also have the given members.
func callsSchema(members openapi.Members) openapi.Schema {
	row := openapi.Extend(openapi.Object(openapi.Members{"last_call_at": openapi.Integer, "calls": openapi.Integer}), members)
	page := openapi.Extend(openapi.Page(row), openapi.Members{"recorded_since": openapi.Nullable(openapi.Integer), "full": openapi.Boolean})
	page["description"] = "The calls of the last 35 days, the latest first. calls is approximate. A null consumer stands for requests without one. " +
		"Calls before recorded_since may be missing, and it is null until any call is recorded. full means that the record has dropped callers at its limit."
	return page
}

func quotaSchema() openapi.Schema {
	// A caller that may not read the plugin gets only its id.
	scope := openapi.Nullable(openapi.Object(openapi.Members{"id": openapi.String, "name?": openapi.String}))
	plugin := openapi.Object(openapi.Members{
		"id":              openapi.String,
		"name?":           openapi.String,
		"instance_name?":  openapi.Nullable(openapi.String),
		"route?":          scope,
		"service?":        scope,
		"consumer?":       scope,
		"consumer_group?": scope,
		"log_only?":       openapi.Nullable(openapi.Boolean),
	})

	replaced := openapi.Object(openapi.Members{"plugin": plugin, "limits": openapi.TypeOf[map[string]float64]()})
	return openapi.Named("quota", openapi.Extend(openapi.TypeOf[quota](), openapi.Members{"plugin": plugin, "replaces": openapi.Array(replaced)}))
}
