package llm

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Fields are those of Config, with more behind them.
func Fields(more ...schema.Field) schema.Field {
	f := schema.RecordOf(append([]schema.Field{
		schema.OneOf(Chat, Completions, Preserve).
			And(Embeddings, Responses, assistants, batches, files, speech, transcriptions, translations, images, imageEdits, videos, realtime).
			Except(realtime).Named("route_type").AsRequired().
			Described("What clients ask for; preserve passes requests and answers on as they are."),
		auth(),
		schema.RecordOf(
			schema.OneOf("openai", "azure", "anthropic", "cohere", "mistral", "llama2", "gemini", "bedrock", "huggingface").
				And("cerebras", "dashscope", "databricks", "deepseek", "ollama", "vllm", "xai").
				Named("provider").AsRequired().Described("Who runs the model, or in whose form it is talked to."),
			optional("name", schema.String, "Name of the model; without one, requests name it."),
			optional("model_alias", schema.String, "Another name that requests may use for this model.").AsExtra(),
			options(),
		).Named("model").AsRequired(),
		schema.RecordOf(
			schema.Field{Name: "log_statistics", Type: schema.Boolean, Default: false}.AsRequired().Described("Whether records of requests have tokens, cost and latency."),
			schema.Field{Name: "log_payloads", Type: schema.Boolean, Default: false}.AsRequired().Described("Whether records of requests have what was said."),
		).Named("logging").AsRequired(),
	}, more...)...)
	f.Checks, f.Check, f.CheckName = checks(), checkTarget, "llm_target"
	return f
}

func optional(name string, kind schema.Type, description string) schema.Field {
	return schema.Field{Name: name, Type: kind}.AsOptional().Described(description)
}

func auth() schema.Field {
	secret := func(name, description string) schema.Field {
		return optional(name, schema.String, description).AsReferenceable().AsEncrypted()
	}
	return schema.RecordOf(
		optional("header_name", schema.String, "Header that tells who calls, such as Authorization.").AsReferenceable(),
		secret("header_value", "All of its value, such as Bearer and a key."),
		optional("param_name", schema.String, "Parameter that tells who calls.").AsReferenceable(),
		secret("param_value", "Its value."),
		schema.OneOf("query", "body").Named("param_location").AsOptional().Described("Where the parameter is."),
		optional("gcp_use_service_account", schema.Boolean, "Whether Gemini is called with a service account of Google Cloud.").Defaults(false),
		optional("gcp_service_account_json", schema.String, "The key file of the account; without it, the variable GCP_SERVICE_ACCOUNT or the machine's own account.").AsReferenceable(),
		secret("aws_access_key_id", "Key for Bedrock; without both, what the machine has: variables, files or a role."),
		secret("aws_secret_access_key", "The secret of the key."),
		optional("allow_override", schema.Boolean, "Whether what a client sends in the same header or parameter is kept.").Defaults(false),
		optional("gcp_metadata_url", schema.String, "Token URL of a metadata server, used instead of Google's.").AsReferenceable().AsExtra(),
		optional("gcp_oauth_token_url", schema.String, "OAuth token URL, used instead of the one in the key file.").AsReferenceable().AsExtra(),
		unsupported("azure_use_managed_identity", schema.Boolean).Defaults(false),
		unsupported("azure_client_id", schema.String),
		unsupported("azure_client_secret", schema.String).AsEncrypted(),
		unsupported("azure_tenant_id", schema.String),
	).Named("auth").AsOptional().ReachingWhen(schema.ReachEnvironment, usesNodeCredentials)
}

func options() schema.Field {
	number := func(name string, kind schema.Type, low, high float64, description string) schema.Field {
		f := optional(name, kind, description)
		f.Between = []float64{low, high}
		return f
	}
	cost := func(name, description string) schema.Field {
		f := optional(name, schema.Number, description)
		f.Gt = new(0.0)
		return f
	}
	gemini := schema.RecordOf(
		optional("api_endpoint", schema.String, "Host of Vertex AI."),
		optional("project_id", schema.String, "Project on Vertex AI."),
		optional("location_id", schema.String, "Location on Vertex AI."),
		unsupported("endpoint_id", schema.String),
	).Named("gemini").AsOptional()
	gemini.Checks = []schema.EntityCheck{{MutuallyRequired: []string{"api_endpoint", "project_id", "location_id"}}}
	return schema.RecordOf(append([]schema.Field{
		optional("max_tokens", schema.Integer, "The most tokens of an answer."),
		cost("input_cost", "What a million tokens of prompts cost."),
		cost("output_cost", "What a million tokens of answers cost."),
		number("temperature", schema.Number, 0, 5, "How freely the model chooses."),
		number("top_p", schema.Number, 0, 1, "The part of likely tokens that it chooses from."),
		number("top_k", schema.Integer, 0, 500, "How many tokens it chooses from."),
		optional("anthropic_version", schema.String, "Version of Anthropic's API."),
		optional("azure_instance", schema.String, "Name of the Azure resource."),
		optional("azure_api_version", schema.String, "Version of Azure's API.").Defaults("2023-05-15"),
		optional("azure_deployment_id", schema.String, "Name of the deployment on Azure."),
		schema.OneOf("raw", "openai", "ollama").Named("llama2_format").AsOptional().Described("Form in which a Llama 2 server is talked to."),
		schema.OneOf("openai", "ollama").Named("mistral_format").AsOptional().Described("Form in which a Mistral server is talked to."),
		schema.URL().Named("upstream_url").AsOptional().Described("Where the model is, in place of the provider's own address."),
		optional("upstream_path", schema.String, "Path of the operation, in place of the provider's."),
		gemini,
		bedrockOptions(),
		schema.RecordOf(
			optional("use_cache", schema.Boolean, "Whether answers may come from a cache."),
			optional("wait_for_model", schema.Boolean, "Whether to wait while a model is loaded."),
		).Named("huggingface").AsOptional(),
	}, newerOptions()...)...).Named("options").AsOptional().Described("How the model is asked.")
}

func checks() []schema.EntityCheck {
	needs := func(provider, field, message string) schema.EntityCheck {
		return schema.EntityCheck{ConditionalAtLeastOneOf: &schema.ConditionalAtLeastOneOf{
			If: "model.provider", IfMatch: schema.Field{OneOf: []any{provider}},
			ThenAtLeastOneOf: []string{"model.options." + field}, ThenErr: "must set %s for " + message,
		}}
	}
	return []schema.EntityCheck{
		{Conditional: &schema.Conditional{
			If: "model.provider", IfMatch: schema.Field{OneOf: []any{"bedrock", "gemini"}},
			Then: "auth.allow_override", ThenMatch: schema.Field{Eq: schema.Must(false)},
			ThenErr: "bedrock and gemini only support auth.allow_override = false",
		}},
		{MutuallyRequired: []string{"auth.header_name", "auth.header_value"}},
		{MutuallyRequired: []string{"auth.param_name", "auth.param_value", "auth.param_location"}},
		needs("llama2", "llama2_format", "llama2 provider"),
		needs("mistral", "mistral_format", "mistral provider"),
		needs("anthropic", "anthropic_version", "anthropic provider"),
		needs("azure", "azure_instance", "azure provider"),
		needs("azure", "azure_api_version", "azure provider"),
		needs("azure", "azure_deployment_id", "azure provider"),
		needs("llama2", "upstream_url", "self-hosted providers/models"),
		{Func: checkStatistics, FuncName: "llm_statistics", Fields: []string{"route_type", "model", "logging"}},
	}
}

// checkStatistics refuses statistics where answers tell none.
func checkStatistics(o Object) error {
	if at(o, "logging", "log_statistics") == true && o["route_type"] == Completions && at(o, "model", "provider") == "anthropic" {
		return fmt.Errorf("anthropic does not support statistics when route_type is %s", Completions)
	}
	return nil
}

// Asking are the fields of plugins that ask a model about what passes.
func Asking() []schema.Field {
	return []schema.Field{
		schema.Field{Name: "http_timeout", Type: schema.Integer, Default: 60000}.AsRequired().
			Described("Milliseconds for connecting to the model, sending and its answer, each."),
		schema.Field{Name: "https_verify", Type: schema.Boolean, Default: true}.AsRequired().
			Described("Whether the certificate of the model's server is checked."),
		BodySize(),
		schema.Host().Named("http_proxy_host").Described("Proxy on the way to models that are called without TLS."),
		schema.Port().Named("http_proxy_port").Described("Its port."),
		schema.Host().Named("https_proxy_host").Described("Proxy on the way to models that are called with TLS."),
		schema.Port().Named("https_proxy_port").Described("Its port."),
		transformerTarget().Named("llm").AsRequired(),
	}
}

// AskingChecks are their checks.
func AskingChecks() []schema.EntityCheck {
	return []schema.EntityCheck{
		{Conditional: &schema.Conditional{
			If: "config.llm.route_type", IfMatch: schema.Field{NotOneOf: []any{Chat}},
			Then: "config.llm.route_type", ThenMatch: schema.Field{Eq: schema.Must(Chat)},
			ThenErr: "'config.llm.route_type' must be 'llm/v1/chat' for AI transformer plugins",
		}},
		{MutuallyRequired: []string{"config.http_proxy_host", "config.http_proxy_port"}},
		{MutuallyRequired: []string{"config.https_proxy_host", "config.https_proxy_port"}},
	}
}
