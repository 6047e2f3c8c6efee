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
	boolean := func(name string, defaultValue bool) schema.Field {
		return schema.Field{Name: name, Type: schema.Boolean, Default: defaultValue}
	}
	secret := func(name string) schema.Field {
		return schema.Field{Name: name, Type: schema.String, Referenceable: true, Encrypted: true}
	}

	return schema.PluginConfig(
		schema.Field{Name: "timeout", Type: schema.Number, Required: true, Default: 60000}.
			Described("Timeout in milliseconds, applied separately to connecting, the response headers and the body."),
		schema.Field{Name: "keepalive", Type: schema.Number, Required: true, Default: 60000}.Described("Idle connection timeout, in milliseconds."),
		secret("aws_key").ReachingWhen(schema.ReachEnvironment, usesNodeCredentials).
			Described("Access key ID. Defaults to the first source that is configured on the data plane: environment, "+
				"shared files, container, web identity or instance."),
		secret("aws_secret").Described("Secret access key of aws_key."),
		secret("aws_assume_role_arn").Described("IAM role to assume before invoking the function."),
		schema.Field{Name: "aws_role_session_name", Type: schema.String, Default: "kong"}.Described("Session name for the assumed role."),
		schema.URL().Named("aws_sts_endpoint_url").Described("STS endpoint. Defaults to the regional one."),
		schema.Host().Named("aws_region").Described("Region of the function. Defaults to the data plane's AWS_REGION or AWS_DEFAULT_REGION."),
		schema.Field{Name: "function_name", Type: schema.String, NotRequired: true}.Described("Name or ARN of the function."),
		schema.Field{Name: "qualifier", Type: schema.String}.Described("Version or alias of the function."),
		schema.OneOf("RequestResponse", "Event", "DryRun").Named("invocation_type").AsRequired().Defaults("RequestResponse").
			Described("Invoke synchronously (RequestResponse), asynchronously (Event), or only check permissions (DryRun)."),
		schema.OneOf("Tail", "None").Named("log_type").AsRequired().Defaults("Tail").
			Described("Has no effect: clients get no log."),
		schema.Host().Named("host").Described("Host to call instead of AWS's own."),
		schema.Port().Named("port").Defaults(443).Described("Port of the Lambda endpoint."),
		boolean("disable_https", false).Described("Connect without TLS."),
		schema.Field{Name: "unhandled_status", Type: schema.Integer, Between: []float64{100, 999}}.
			Described("Status with which clients get a failed function's error and stack trace, instead of a plain 502."),
		boolean("forward_request_method", false).Described("Send the method as request_method."),
		boolean("forward_request_uri", false).Described("Send the path and query as request_uri and request_uri_args."),
		boolean("forward_request_headers", false).Described("Send the headers as request_headers."),
		boolean("forward_request_body", false).Described("Send the body as request_body, and parsed forms or JSON as request_body_args."),
		boolean("is_proxy_integration", false).
			Described("Take the status, headers and body from the function's result, like an Amazon API Gateway proxy integration."),
		boolean("awsgateway_compatible", false).Described("Send the request in Amazon API Gateway's payload format 1.0."),
		schema.URL().Named("proxy_url").Described("URL of an HTTP proxy."),
		boolean("skip_large_bodies", true).Described("Has no effect: no body is omitted."),
		boolean("base64_encode_body", true).Described("Base64-encode bodies that may be binary."),
		schema.OneOf("v1", "v2").Named("aws_imds_protocol_version").AsRequired().Defaults("v1").
			Described("Version of the instance metadata service. v2 always requires a session token."),
		schema.OneOf("legacy", "correct").Named("empty_arrays_mode").AsRequired().Defaults("legacy").
			Described("Has no effect: arrays stay arrays."),
		schema.SSLVerify().Described("Whether the certificates of a custom host and STS endpoint are verified. Those of AWS's own hosts always are."),
		boolean("preserve_lambda_api_error_code", false).AsExtra().Described("Whether clients get the status of an error of the Lambda API instead of 500."),
		schema.OneOf("1.0", "2.0").Named("awsgateway_compatible_payload_version").Defaults("1.0").AsUnsupported().AsExtra(),
	).With(schema.Public, "aws_role_session_name function_name qualifier")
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
	Base64EncodeBody      bool    `json:"base64_encode_body"`
	IMDSVersion           string  `json:"aws_imds_protocol_version"`
	SSLVerify             bool    `json:"ssl_verify"`
	PreserveAPIError      bool    `json:"preserve_lambda_api_error_code"`
}

func usesNodeCredentials(config schema.Object) bool {
	return config["aws_key"] == nil || config["aws_secret"] == nil
}
