package requesttransformer

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/template"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Advanced is the request-transformer-advanced plugin.
var Advanced = &pdk.Plugin{
	Name:         "request-transformer-advanced",
	Priority:     802,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       advancedSchema(),
	Build:        pdk.Build(buildAdvanced),
	Traits:       traits,
}

// buildAdvanced first checks the form of the entries, because the schema has not seen those from a vault.
func buildAdvanced(env pdk.Env, c config) (pdk.Phases, error) {
	for _, step := range []struct {
		name  string
		lists *stepConfig
	}{{"rename", &c.Rename}, {"replace", &c.Replace}, {"add", &c.Add}, {"append", &c.Append}} {
		if list := step.lists.malformedList(); list != "" {
			return pdk.Phases{}, schema.Violate("config."+step.name+"."+list, "expected a secret of the form name:value")
		}
	}
	return build(env, c)
}

// malformedList names a list with an entry that is not "name:value", or returns "".
func (s *stepConfig) malformedList() string {
	lacksColon := func(text string) bool { return !strings.Contains(text, ":") }
	badHeader := func(text string) bool {
		name, _, found := strings.Cut(text, ":")
		valid := found && schema.HeaderEntry(false)(strings.TrimSpace(name)) == nil
		return !valid && !schema.IsReference(text)
	}
	switch {
	case slices.ContainsFunc(s.Headers, badHeader):
		return "headers"
	case slices.ContainsFunc(s.Querystring, lacksColon):
		return "querystring"
	case slices.ContainsFunc(s.Body, lacksColon):
		return "body"
	}
	return ""
}

func advancedSchema() *schema.Schema {
	c := *pluginSchema.Field("config")
	c.Fields = slices.Clone(c.Fields)
	types := schema.ArrayOf(schema.OneOf("boolean", "number", "string")).Named("json_types").Defaults([]any{}).
		Described("JSON types of the values in body, in the same order. Defaults to string.")
	for i, f := range c.Fields {
		if f.Name == "remove" {
			c.Fields[i] = withAnyHeaderName(f)
		} else if f.Type == schema.Record {
			f = withReferences(f)
			c.Fields[i] = f
		}
		if f.Name == "replace" || f.Name == "add" || f.Name == "append" {
			c.Fields[i].Fields = append(slices.Clone(f.Fields), types)
		}
	}

	body := schema.ArrayOf(schema.Field{Type: schema.String}).Named("body").Described("Fields of a JSON, form or multipart body. Empty keeps all.")
	c.Fields = append(c.Fields,
		schema.RecordOf(body).Named("allow").AsRequired().Described("Names to keep after the other edits."),
		schema.Field{Name: "dots_in_keys", Type: schema.Boolean, Default: true}.
			Described("If false, the JSON names of every operation are paths, such as `a.b`, `a[*].b` or `a[1]`."),
		schema.Field{Name: "max_request_body_size", Type: schema.Integer, Default: -1}.AsUnsupported().AsExtra(),
	)

	return &schema.Schema{
		Name:      "request-transformer-advanced",
		Normalize: template.CheckSize,
		Fields:    []schema.Field{schema.ProtocolsHTTP(), c.With(schema.Public, "allow")},
	}
}

// withAnyHeaderName lets remove.headers have invalid names, as in Kong Enterprise. They remove nothing.
func withAnyHeaderName(remove schema.Field) schema.Field {
	remove.Fields = slices.Clone(remove.Fields)
	i := slices.IndexFunc(remove.Fields, func(f schema.Field) bool { return f.Name == "headers" })
	remove.Fields[i].Elements = new(schema.MatchedHeaderName())
	return remove
}

// withReferences lets each entry of an operation be a vault reference.
func withReferences(operation schema.Field) schema.Field {
	operation.Fields = slices.Clone(operation.Fields)
	for i, list := range operation.Fields {
		if list.Elements != nil {
			entry := *list.Elements
			entry.Referenceable = true
			entry.QuoteSecret = quoteEntry
			operation.Fields[i].Elements = &entry
		}
	}
	return operation
}

// quoteEntry escapes the value of a "name:value" entry, so that as a template it yields itself.
func quoteEntry(entry string) string {
	name, value, found := strings.Cut(entry, ":")
	if !found {
		return entry
	}
	return name + ":" + strings.ReplaceAll(value, "$(", "$('$(')")
}

// dropUnlisted removes the fields that allow.body omits.
func (p *plugin) dropUnlisted(body *payload.Payload) {
	if len(p.allowed) == 0 {
		return
	}
	var unlisted []string
	for name := range body.All {
		if !slices.Contains(p.allowed, name) {
			unlisted = append(unlisted, name)
		}
	}
	for _, name := range unlisted {
		body.Del(name)
	}
}
