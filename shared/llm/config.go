package llm

import "encoding/json"

// Values of route_type.
const (
	Chat        = "llm/v1/chat"
	Completions = "llm/v1/completions"
	Preserve    = "preserve"
)

// Config selects a model and how to call it.
type Config struct {
	RouteType string  `json:"route_type"`
	Auth      Auth    `json:"auth"`
	Model     Model   `json:"model"`
	Logging   Logging `json:"logging"`
}

// Auth holds the credentials for a provider.
type Auth struct {
	HeaderName            string  `json:"header_name"`
	HeaderValue           string  `json:"header_value"`
	ParamName             string  `json:"param_name"`
	ParamValue            string  `json:"param_value"`
	ParamLocation         string  `json:"param_location"`
	GCPUseServiceAccount  bool    `json:"gcp_use_service_account"`
	GCPServiceAccountJSON *string `json:"gcp_service_account_json"`
	AWSAccessKeyID        *string `json:"aws_access_key_id"`
	AWSSecretAccessKey    *string `json:"aws_secret_access_key"`
	AllowOverride         bool    `json:"allow_override"`
	GCPMetadataURL        *string `json:"gcp_metadata_url"`
	GCPOAuthTokenURL      *string `json:"gcp_oauth_token_url"`
}

// Model identifies a provider's model and its options.
type Model struct {
	Provider string  `json:"provider"`
	Name     string  `json:"name"`
	Options  Options `json:"options"`
	// Alias is another name that clients may use for the model.
	Alias string `json:"model_alias"`

	// viaResponses is set in the model of a Call that sends a chat to the provider's Responses API.
	viaResponses bool
}

// Options holds a model's parameters and provider-specific settings. nil and "" mean unset.
type Options struct {
	MaxTokens         *int64   `json:"max_tokens"`
	InputCost         float64  `json:"input_cost"`
	OutputCost        float64  `json:"output_cost"`
	Temperature       *float64 `json:"temperature"`
	TopP              *float64 `json:"top_p"`
	TopK              *int64   `json:"top_k"`
	AnthropicVersion  string   `json:"anthropic_version"`
	AzureInstance     string   `json:"azure_instance"`
	AzureAPIVersion   string   `json:"azure_api_version"`
	AzureDeploymentID string   `json:"azure_deployment_id"`
	Llama2Format      string   `json:"llama2_format"`
	MistralFormat     string   `json:"mistral_format"`
	UpstreamURL       string   `json:"upstream_url"`
	UpstreamPath      string   `json:"upstream_path"`
	Gemini            struct {
		APIEndpoint string `json:"api_endpoint"`
		ProjectID   string `json:"project_id"`
		LocationID  string `json:"location_id"`
	} `json:"gemini"`
	Bedrock struct {
		AWSRegion string `json:"aws_region"`
	} `json:"bedrock"`
	Huggingface struct {
		UseCache     bool `json:"use_cache"`
		WaitForModel bool `json:"wait_for_model"`
	} `json:"huggingface"`

	CacheReadCost        *float64          `json:"cache_read_cost"`
	CacheWriteCost       *float64          `json:"cache_write_cost"`
	EmbeddingsDimensions *int64            `json:"embeddings_dimensions"`
	Cohere               CohereOptions     `json:"cohere"`
	Dashscope            DashscopeOptions  `json:"dashscope"`
	Databricks           DatabricksOptions `json:"databricks"`
	// AWS holds the remaining fields of the bedrock record. They are separate because the type of the
	// Bedrock field is public API and cannot change.
	AWS AWSOptions `json:"-"`
}

// CohereOptions apply to Cohere's models.
type CohereOptions struct {
	EmbeddingInputType string `json:"embedding_input_type"`
}

// DashscopeOptions apply to Alibaba Cloud DashScope.
type DashscopeOptions struct {
	// International selects the endpoint outside China; nil means true.
	International *bool `json:"international"`
}

// DatabricksOptions apply to Databricks.
type DatabricksOptions struct {
	WorkspaceInstanceID string `json:"workspace_instance_id"`
}

// AWSOptions apply to Bedrock.
type AWSOptions struct {
	AssumeRoleARN       *string `json:"aws_assume_role_arn"`
	RoleSessionName     string  `json:"aws_role_session_name"`
	STSEndpointURL      string  `json:"aws_sts_endpoint_url"`
	EmbeddingsNormalize bool    `json:"embeddings_normalize"`
	Latency             string  `json:"performance_config_latency"`
}

// UnmarshalJSON decodes the bedrock record into both Bedrock and AWS.
func (o *Options) UnmarshalJSON(data []byte) error {
	type fields Options
	if err := json.Unmarshal(data, (*fields)(o)); err != nil {
		return err
	}
	return json.Unmarshal(data, &struct {
		AWS *AWSOptions `json:"bedrock"`
	}{&o.AWS})
}

// Logging selects which details of a call are included in log entries.
type Logging struct {
	LogStatistics bool `json:"log_statistics"`
	LogPayloads   bool `json:"log_payloads"`
}

// templateFields returns the options that may contain request templates, except upstream_url and
// upstream_path, which need escaping.
func (m *Model) templateFields() []*string {
	o := &m.Options
	return []*string{
		&m.Name, &o.AnthropicVersion, &o.AzureInstance, &o.AzureAPIVersion, &o.AzureDeploymentID,
		&o.Gemini.APIEndpoint, &o.Gemini.ProjectID, &o.Gemini.LocationID, &o.Bedrock.AWSRegion, &o.Databricks.WorkspaceInstanceID,
	}
}
