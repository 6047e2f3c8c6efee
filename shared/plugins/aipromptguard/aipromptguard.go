// Package aipromptguard implements the ai-prompt-guard plugin, which rejects requests whose prompt
// matches a deny pattern or none of the allow patterns.
package aipromptguard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/tree"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the ai-prompt-guard plugin.
var Plugin = &pdk.Plugin{
	Name:        "ai-prompt-guard",
	Priority:    771,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Reads,
		Denials:      append(denial.Declare(denial.List{Field: "config.deny_patterns"}), denial.Allowing("config.allow_patterns")),
	},
}

func patternsField(name, description string) schema.Field {
	f := schema.ArrayOf(schema.Field{Type: schema.String, LenMin: new(1), LenMax: new(500)}.AsRegex()).Named(name).AsOptional().Described(description)
	f.LenMax = new(10)
	return f
}

var pluginSchema = &schema.Schema{
	Name: "ai-prompt-guard",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			patternsField("allow_patterns", "Regular expressions, one of which the prompt must match."),
			patternsField(
				"deny_patterns",
				"Regular expressions that no text from the client may match, in any role or tool. They take precedence over allow_patterns.",
			),
			schema.Field{Name: "allow_all_conversation_history", Type: schema.Boolean, Default: false}.AsRequired().
				Described("Skip the turns before the user's last message."),
			llm.BodySize(),
			schema.Field{Name: "match_all_roles", Type: schema.Boolean, Default: false}.AsRequired().
				Described("Apply allow_patterns and the check for media to all roles, not only user."),
			llm.Format().Except(llm.Cohere, llm.Huggingface),
			llm.Category().AsExtra().Except("audio/transcription", "realtime/generation"),
			llm.StoredObjects("Unset means deny with allow_patterns, and otherwise allow."),
			llm.UncheckedField("images", "Whether the checked messages may contain images. Unset means deny with allow_patterns, and otherwise allow."),
			schema.Field{Name: "continue_on_detection", Type: schema.Boolean, Default: false}.AsUnsupported().AsExtra(),
			schema.OneOf("none", "stealth", "verbose").Named("rejection_mode").Defaults("none").AsUnsupported().AsExtra(),
		),
	},
	Checks: []schema.EntityCheck{
		{AtLeastOneOf: []string{"config.allow_patterns", "config.deny_patterns"}},
		{Conditional: &schema.Conditional{
			If:        "config.match_all_roles",
			IfMatch:   schema.Field{Eq: schema.Must(true)},
			Then:      "config.allow_all_conversation_history",
			ThenMatch: schema.Field{Eq: schema.Must(false)},
		}},
	},
}

type config struct {
	AllowPatterns               []string `json:"allow_patterns"`
	DenyPatterns                []string `json:"deny_patterns"`
	AllowAllConversationHistory bool     `json:"allow_all_conversation_history"`
	MaxRequestBodySize          int64    `json:"max_request_body_size"`
	MatchAllRoles               bool     `json:"match_all_roles"`
	LLMFormat                   string   `json:"llm_format"`
	Category                    string   `json:"genai_category"`

	StoredObjects llm.Unchecked `json:"stored_objects"`
	Images        llm.Unchecked `json:"images"`
}

type plugin struct {
	config
	allow, deny []*schema.Regex
	denyFilter  literal.Filter[*schema.Regex] // without the invalid patterns
	log         hclog.Logger

	allowsStoredObjects, allowsImages bool
}

// build accepts invalid patterns, as Kong does. A request that would be matched against an invalid
// pattern gets a 500.
func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, log: env.Logger()}
	p.MaxRequestBodySize = llm.BodyLimit(env, c.MaxRequestBodySize)
	p.allow = p.compilePatterns(c.AllowPatterns)
	p.deny = p.compilePatterns(c.DenyPatterns)
	valid := slices.DeleteFunc(slices.Clone(p.deny), func(r *schema.Regex) bool { return r == nil })
	p.denyFilter = literal.NewTextFilter(valid, literal.RequiredBy)

	isAllowList := len(p.allow) > 0
	p.allowsStoredObjects = c.StoredObjects.Allowed(isAllowList)
	p.allowsImages = c.Images.Allowed(isAllowList)
	return pdk.Phases{Access: llm.PromptPhase(c.LLMFormat, p.MaxRequestBodySize, c.StoredObjects, isAllowList, p.access)}, nil
}

func (p *plugin) compilePatterns(list []string) []*schema.Regex {
	out := make([]*schema.Regex, len(list))
	for i, pattern := range list {
		r, err := schema.CompileRegex(pattern)
		if err != nil {
			p.log.Error("pattern is not a valid regular expression; rejecting requests", "pattern", pattern, "error", err)
			continue
		}
		out[i] = r
	}
	return out
}

func (p *plugin) access(x *pdk.Exchange) error {
	request, err := llm.ReadRequest(x, p.MaxRequestBodySize)
	if err == nil && len(p.allow) > 0 { // deny_patterns apply to members of any name
		err = llm.CheckPromptSpelling(request)
	}
	if err != nil {
		return llm.RefuseRequest(x, p.LLMFormat, err)
	}

	copies := int64(1) // the prompt
	if p.MatchAllRoles {
		copies++ // the JSON of tool calls and results
	}
	if err := x.ReserveTemporary(copies * int64(len(x.Request.Buffered))); err != nil {
		return err
	}

	authors := llm.AuthorshipOf(x)
	request = authors.WithoutAdded(request)
	text, ok := p.promptText(x, request)
	if !ok {
		return p.rejectPrompt(x, "the request has content that cannot be checked")
	}

	if err := p.checkDenials(x, request, text, authors); err != nil || x.Exited() {
		return err
	}
	if len(p.allow) == 0 {
		return nil
	}

	switch allowed, valid := matchesAny(p.allow, text); {
	case !valid:
		return x.WithReason("allow_patterns could not be evaluated").Fail(500, "")
	case !allowed:
		return p.rejectPrompt(x, "the prompt matches none of allow_patterns")
	}
	return nil
}

// rejectPrompt sends a generic 400 error that does not reveal that a prompt guard is in use.
func (p *plugin) rejectPrompt(x *pdk.Exchange, reason string) error {
	return llm.RefuseAs(x.WithReason(reason), p.LLMFormat, 400, "bad request")
}

// promptText joins the text for allow_patterns, newest message first. ok is false if the request has content that
// cannot be checked. It tells the proxies of such content in the results of tools.
func (p *plugin) promptText(x *pdk.Exchange, request *tree.Value) (text string, ok bool) {
	if inputs := request.Get("input"); inputs.IsList() && p.Category == "text/embeddings" {
		texts := make([]string, len(inputs.List()))
		for i, input := range inputs.List() {
			if texts[i], ok = input.LookupText(); !ok {
				return "", false // token ids cannot be checked
			}
		}
		return strings.Join(texts, " "), request.Get("messages") == nil && request.Get("prompt") == nil
	}

	if prompt := request.Get("prompt"); prompt != nil {
		text, ok = prompt.LookupText()
		return text, ok &&
			cmp.Or(request.Get("messages"), request.Get("input"), request.Get("contents")) == nil // with two prompt fields, one would go unchecked
	}

	if llm.ContinuesResponse(request) && !p.allowsStoredObjects {
		return "", false
	}
	messages, ok := llm.Messages(p.LLMFormat, request)
	if !ok {
		return "", false
	}

	var texts []string
	for i := len(messages) - 1; i >= 0; i-- {
		m := &messages[i]
		if m.ToolFiles || (m.ToolImages && !p.allowsImages) {
			x.UncheckedToolMedia = true
		}
		if m.Role != "user" && !p.MatchAllRoles {
			continue
		}
		skipsImages := m.OnlyImages && p.allowsImages
		if m.Opaque && !skipsImages {
			return "", false
		}
		text := m.Text()
		if skipsImages && text == "" {
			continue
		}

		texts = append(texts, text)
		if p.AllowAllConversationHistory {
			break
		}
		texts = append(texts, " ")
	}
	return strings.Join(texts, ""), true
}

// matchesAny reports whether any pattern matches text. valid is false if an invalid pattern comes
// before the first match. A pattern that exceeds the regex step limit does not match.
func matchesAny(list []*schema.Regex, text string) (found, valid bool) {
	for _, r := range list {
		if r == nil {
			return false, false
		}
		if matched, _ := r.Test(text, nil); matched {
			return true, true
		}
	}
	return false, true
}
