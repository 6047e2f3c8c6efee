package awslambda

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Invokes an AWS Lambda function instead of the upstream.",
	Category: layout.Serverless,
	First:    layout.Paths("function_name aws_region qualifier aws_key aws_secret"),
	Groups: []schema.FieldGroup{
		layout.Group("Request and response", "forward_* is_proxy_integration awsgateway_compatible *_body unhandled_status preserve_*"),
		layout.Group("IAM role", "aws_*"),
		layout.Group("Connection", "host port disable_https ssl_verify proxy_url timeout keepalive"),
	},
	Rules: []schema.Rule{schema.Ignored("aws_role_session_name").Unless("aws_assume_role_arn")},
}
