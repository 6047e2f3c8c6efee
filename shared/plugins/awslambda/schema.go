package awslambda

import (
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "aws-lambda",
	Fields: []schema.Field{schema.ProtocolsHTTP(), configField()},
	Checks: []schema.EntityCheck{
		{MutuallyRequired: []string{"config.aws_key", "config.aws_secret"}},
		{Func: checkProxy, Fields: []string{"config.proxy_url"}, FuncName: "proxy_url"},
	},
}

func configField() schema.Field {
	boolean := func(name string, otherwise bool) schema.Field {
		return schema.Field{Name: name, Type: schema.Boolean, Default: otherwise}
	}
	secret := func(name string) schema.Field {
		return schema.Field{Name: name, Type: schema.String, Referenceable: true, Encrypted: true}
	}
	return schema.PluginConfig(
		schema.Field{Name: "timeout", Type: schema.Number, Required: true, Default: 60000}.
			Described("Milliseconds for connecting, for the function to answer, and for its answer's body, each."),
		schema.Field{Name: "keepalive", Type: schema.Number, Required: true, Default: 60000}.Described("Milliseconds that an unused connection stays open."),
		secret("aws_key").ReachingWhen(schema.ReachEnvironment, usesNodeCredentials).Described("Access key id. Without it the data plane takes the credentials that its machine has: from the environment, "+
			"the shared files, the container, a web identity or the instance, the first that there are."),
		secret("aws_secret").Described("Secret access key of aws_key."),
		secret("aws_assume_role_arn").Described("Role to take on before the function is called."),
		schema.Field{Name: "aws_role_session_name", Type: schema.String, Default: "kong"}.Described("Name of the session with that role."),
		schema.URL().Named("aws_sts_endpoint_url").Described("Where the role is asked for; unset means the region's own endpoint."),
		schema.Host().Named("aws_region").Described("Region of the function; unset takes AWS_REGION or AWS_DEFAULT_REGION of the data plane."),
		schema.Field{Name: "function_name", Type: schema.String, NotRequired: true}.Described("Name or ARN of the function."),
		schema.Field{Name: "qualifier", Type: schema.String}.Described("Version or alias of the function."),
		schema.OneOf("RequestResponse", "Event", "DryRun").Named("invocation_type").AsRequired().Defaults("RequestResponse").
			Described("Whether to wait for the function's answer, only to start it, or only to check that it may be called."),
		schema.OneOf("Tail", "None").Named("log_type").AsRequired().Defaults("Tail").
			Described("Tail sends clients the end of the function's log in X-Amz-Log-Result."),
		schema.Host().Named("host").Described("Host to call instead of AWS's own."),
		schema.Port().Named("port").Defaults(443).Described("Port of the host."),
		boolean("disable_https", false).Described("Call the host without TLS."),
		schema.Field{Name: "unhandled_status", Type: schema.Integer, Between: []float64{100, 999}}.
			Described("Status of the answer when the function has failed, instead of 200, 202 or 204."),
		boolean("forward_request_method", false).Described("Tell the function the method, as request_method."),
		boolean("forward_request_uri", false).Described("Tell it the path and query, as request_uri and request_uri_args."),
		boolean("forward_request_headers", false).Described("Tell it the headers, as request_headers."),
		boolean("forward_request_body", false).Described("Tell it the body, as request_body and, of a form or JSON, request_body_args."),
		boolean("is_proxy_integration", false).Described("The function says status, headers and body of the answer, as for Amazon's API gateway."),
		boolean("awsgateway_compatible", false).Described("Tell the function of the request as Amazon's API gateway does, in its format 1.0."),
		schema.URL().Named("proxy_url").Described("HTTP proxy to go through."),
		boolean("skip_large_bodies", true).Described("Leave out bodies that are larger than the data plane's setting client_body_buffer_size."),
		boolean("base64_encode_body", true).Described("Encode bodies that may not be text."),
		schema.OneOf("v1", "v2").Named("aws_imds_protocol_version").AsRequired().Defaults("v1").
			Described("How the instance is asked for credentials: v2 never does without its session token."),
		schema.OneOf("legacy", "correct").Named("empty_arrays_mode").AsRequired().Defaults("legacy").
			Described("Whether empty arrays in JSON of the function become objects, as they did in old versions, or stay."),
		schema.SSLVerify().Described("Whether the certificate of a custom host is verified. Those of AWS's own hosts always are."),
		boolean("preserve_lambda_api_error_code", false).AsExtra().Described("Whether clients get the status of an error of the Lambda API instead of 500."),
		schema.OneOf("1.0", "2.0").Named("awsgateway_compatible_payload_version").Defaults("1.0").AsUnsupported().AsExtra(),
	)
}

func checkProxy(o schema.Object) error {
	config, _ := o["config"].(schema.Object)
	proxy, _ := config["proxy_url"].(string)
	if scheme, _, ok := strings.Cut(proxy, "://"); ok && scheme != "http" {
		return errors.New("proxy_url scheme must be http")
	}
	return nil
}

type config struct {
	Timeout               float64 `json:"timeout"`
	Keepalive             float64 `json:"keepalive"`
	Key                   *string `json:"aws_key"`
	Secret                *string `json:"aws_secret"`
	RoleARN               *string `json:"aws_assume_role_arn"`
	RoleSession           string  `json:"aws_role_session_name"`
	STSEndpoint           string  `json:"aws_sts_endpoint_url"`
	Region                string  `json:"aws_region"`
	FunctionName          string  `json:"function_name"`
	Qualifier             string  `json:"qualifier"`
	InvocationType        string  `json:"invocation_type"`
	LogType               string  `json:"log_type"`
	Host                  string  `json:"host"`
	Port                  int     `json:"port"`
	DisableHTTPS          bool    `json:"disable_https"`
	UnhandledStatus       int     `json:"unhandled_status"`
	ForwardRequestMethod  bool    `json:"forward_request_method"`
	ForwardRequestURI     bool    `json:"forward_request_uri"`
	ForwardRequestHeaders bool    `json:"forward_request_headers"`
	ForwardRequestBody    bool    `json:"forward_request_body"`
	IsProxyIntegration    bool    `json:"is_proxy_integration"`
	GatewayCompatible     bool    `json:"awsgateway_compatible"`
	ProxyURL              string  `json:"proxy_url"`
	SkipLargeBodies       bool    `json:"skip_large_bodies"`
	Base64EncodeBody      bool    `json:"base64_encode_body"`
	IMDSVersion           string  `json:"aws_imds_protocol_version"`
	EmptyArraysMode       string  `json:"empty_arrays_mode"`
	SSLVerify             bool    `json:"ssl_verify"`
	PreserveAPIError      bool    `json:"preserve_lambda_api_error_code"`
}

func usesNodeCredentials(config schema.Object) bool {
	return config["aws_key"] == nil || config["aws_secret"] == nil
}
