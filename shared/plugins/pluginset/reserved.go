package pluginset

import (
	"slices"
	"strings"
)

// kongPlugins are the plugins of open-source Kong 3.9. A new bundled plugin does not belong here.
var kongPlugins = strings.Fields(`acl acme ai-prompt-decorator ai-prompt-guard ai-prompt-template ai-proxy ai-request-transformer
	ai-response-transformer aws-lambda azure-functions basic-auth bot-detection correlation-id cors datadog file-log grpc-gateway grpc-web
	hmac-auth http-log ip-restriction jwt key-auth ldap-auth loggly oauth2 opentelemetry post-function pre-function prometheus proxy-cache
	rate-limiting redirect request-size-limiting request-termination request-transformer response-ratelimiting response-transformer session
	standard-webhooks statsd syslog tcp-log udp-log zipkin`)

// IsReserved reports whether open-source Kong has a plugin with the name. Operators may already use any other
// name for a custom plugin, which then replaces the bundled plugin of that name.
func IsReserved(name string) bool { return slices.Contains(kongPlugins, name) }
