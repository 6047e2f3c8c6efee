// Package mocking implements the mocking plugin, which responds from an OpenAPI document instead of
// calling the upstream.
package mocking

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/disconnect"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the mocking plugin.
var Plugin = &pdk.Plugin{
	Name:         "mocking",
	Priority:     -1,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Stage: trait.InStage(trait.Serve)},
}

var pluginSchema = &schema.Schema{
	Name: "mocking",
	Slow: schema.Always,
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{
				Name:        "api_specification",
				Type:        schema.String,
				Required:    true,
				Description: "OpenAPI 3.0, 3.1, 3.2 or Swagger 2.0 document, in JSON or YAML.",
			},
			schema.Field{Name: "api_specification_filename", Type: schema.String}.AsUnsupported(),
			schema.Field{
				Name:        "include_base_path",
				Type:        schema.Boolean,
				Default:     false,
				Description: "Request paths start with the path of one of the document's servers.",
			},
			schema.Path().Named("custom_base_path").Described("Replaces the servers' paths when include_base_path is true."),
			schema.Field{
				Name:        "random_examples",
				Type:        schema.Boolean,
				Default:     false,
				Description: "Choose an example at random instead of the first by name.",
			},
			schema.Field{Name: "random_status_code", Type: schema.Boolean, Default: false, Description: "Choose a status at random instead of the lowest."},
			schema.ArrayOf(schema.Field{Type: schema.Integer}).Named("included_status_codes").Described("Statuses that may be chosen. Empty means all."),
			schema.Field{Name: "random_delay", Type: schema.Boolean, Default: false, Description: "Delay each response by a random time."},
			schema.Field{
				Name:        "min_delay_time",
				Type:        schema.Number,
				Default:     0.001,
				Between:     []float64{0, 3600},
				Description: "Shortest random delay, in seconds.",
			},
			schema.Field{
				Name:        "max_delay_time",
				Type:        schema.Number,
				Default:     1,
				Between:     []float64{0, 3600},
				Description: "Longest random delay, in seconds.",
			},
		).With(schema.Public, "api_specification custom_base_path").DefaultingNulls(),
	},
}

type config struct {
	Spec            string  `json:"api_specification"`
	IncludeBasePath bool    `json:"include_base_path"`
	CustomBasePath  string  `json:"custom_base_path"`
	RandomExamples  bool    `json:"random_examples"`
	RandomStatus    bool    `json:"random_status_code"`
	Statuses        []int   `json:"included_status_codes"`
	RandomDelay     bool    `json:"random_delay"`
	MinDelay        float64 `json:"min_delay_time"`
	MaxDelay        float64 `json:"max_delay_time"`
}

type mock struct {
	config
	document *document
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	if c.RandomDelay && c.MinDelay > c.MaxDelay {
		return pdk.Phases{}, schema.Violate("config.min_delay_time", "cannot exceed max_delay_time")
	}
	d, err := readDocument(&c)
	if err != nil {
		return pdk.Phases{}, schema.Violate("config.api_specification", err.Error()).Bounded()
	}
	m := &mock{config: c, document: d}
	return pdk.Phases{Serve: m.serve}, nil
}

func (m *mock) serve(x *pdk.Exchange) error {
	x.Response.Header.Set("X-Kong-Mocking-Plugin", "true")
	op, _ := m.document.paths.Find(x.Request.Method, x.Request.Path)
	if op == nil {
		return x.Exit(404, "The API specification has no such path and method")
	}

	delay, err := m.chooseDelay(x.Request.Header.Get("X-Kong-Mocking-Delay"))
	if err != nil {
		return x.Exit(400, err.Error())
	}

	responses := asObject(op.source["responses"])
	requested := x.Request.Header.Get("X-Kong-Mocking-Status-Code")
	statuses := m.candidateStatuses(responses, requested)
	switch {
	case len(statuses) == 0 && requested != "":
		return x.Exit(400, "X-Kong-Mocking-Status-Code is not an available status of this operation")
	case len(statuses) == 0:
		return x.Exit(404, "The operation has no available response")
	}

	if delay > 0 {
		ctx, stop := disconnect.Context(x)
		defer stop()
		if !retry.Sleep(ctx, delay) {
			return pdk.ErrClientGone
		}
	}
	status := choose(statuses, m.RandomStatus)
	return m.respond(x, status, m.document.content(op.source, responseFor(responses, status)))
}

func (m *mock) chooseDelay(requested string) (time.Duration, error) {
	if requested != "" {
		milliseconds, err := strconv.ParseFloat(requested, 64)
		if err == nil && milliseconds >= 0 && milliseconds <= 10000 {
			return time.Duration(milliseconds * float64(time.Millisecond)), nil
		}
		return 0, errors.New("X-Kong-Mocking-Delay must be a number between 0 and 10000")
	}
	if !m.RandomDelay {
		return 0, nil
	}
	seconds := m.MinDelay + rand.Float64()*(m.MaxDelay-m.MinDelay)
	return time.Duration(seconds * float64(time.Second)), nil
}

// candidateStatuses returns the statuses to choose from, lowest first. A range such as 2XX stands for its
// first status. If that leaves none, a range or the default response may cover included_status_codes, or 200.
func (m *mock) candidateStatuses(responses object, requested string) []int {
	available := func(statuses ...int) []int {
		return slices.DeleteFunc(slices.Sorted(slices.Values(statuses)), func(status int) bool {
			excluded := len(m.Statuses) > 0 && !slices.Contains(m.Statuses, status)
			return excluded || status < 200 || status > 599 || responseFor(responses, status) == nil
		})
	}

	if requested != "" {
		status, _ := strconv.Atoi(requested)
		return available(status)
	}

	var declared []int
	for key := range responses {
		status, _ := strconv.Atoi(strings.ReplaceAll(strings.ToUpper(key), "X", "0"))
		declared = append(declared, status)
	}

	if statuses := available(declared...); len(statuses) > 0 {
		return statuses
	}
	if len(m.Statuses) > 0 {
		return available(m.Statuses...)
	}
	return available(200)
}

func responseFor(responses object, status int) any {
	code := strconv.Itoa(status)
	return cmp.Or(responses[code], responses[code[:1]+"XX"], responses[code[:1]+"xx"], responses["default"])
}

func (m *mock) respond(x *pdk.Exchange, status int, content object) error {
	if len(content) == 0 || status == 204 || status == 304 {
		return x.AsConfigured().ExitBody(status, "", nil)
	}

	contentType := negotiate(strings.Join(x.Request.Header.Values(nil, "Accept"), ","), content)
	if contentType == "" {
		return x.Exit(404, "The response has no media type that matches the Accept header")
	}

	media := m.document.mediaType(content[contentType])
	examples := m.document.examples(media)
	id := x.Request.Header.Get("X-Kong-Mocking-Example-Id")
	if id == "" && len(examples) > 0 {
		id = choose(slices.Sorted(maps.Keys(examples)), m.RandomExamples)
	}

	value, found := examples[id]
	if !found && id != "" {
		return x.Exit(400, "X-Kong-Mocking-Example-Id is not an example of this response")
	}

	if !found {
		var missing string
		value, missing = m.document.generate(m.document.schemaOf(media))
		if missing != "" {
			return x.Exit(500, "The API specification lacks the schema "+missing)
		}
	}
	if m.document.isV32 {
		value = serializeSequence(contentType, value)
	}
	return exitWithValue(x, status, contentType, value)
}

// choose returns the first candidate, or a random one.
func choose[T any](candidates []T, random bool) T {
	if random {
		return candidates[rand.IntN(len(candidates))]
	}
	return candidates[0]
}
