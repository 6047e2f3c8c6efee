package plugins

import "strings"

// lacking lists the plugins of Kong Enterprise 3.17 that are not bundled.
var lacking = strings.Fields(`ace ai-aws-guardrails ai-azure-content-safety ai-custom-guardrail ai-gcp-model-armor
	ai-lakera-guard ai-llm-as-judge ai-prompt-compressor ai-rag-injector ai-sanitizer
	ai-semantic-cache ai-semantic-prompt-guard ai-semantic-response-guard analytics-dimensions app-dynamics confluent confluent-consume
	datakit entitlement-enforcement graphql-proxy-cache-advanced
	header-cert-auth hmac-signature-validator injection-protection jq jwe-decrypt kafka-consume kafka-log kafka-upstream
	key-auth-enc kong-circuit-breaker konnect-application-auth metering-and-billing request-callout
	saml solace-consume solace-log solace-upstream statsd-advanced
	tls-handshake-modifier tls-metadata-headers vault-auth websocket-size-limit websocket-validator
	xml-threat-protection`)

// substitutes says what to use in place of a lacking plugin, and names the how-to that shows it.
var substitutes = map[string]string{
	"injection-protection": `; use the firewall plugin, as in the how-to "Turn on the web application firewall"`,
	"jq":                   `; use the advanced transformers or Lua, as in the how-to "Replace the jq plugin"`,
	"kafka-log":            `; use tcp-log and a log shipper, as in the how-to "Send logs to Kafka"`,
}

// lackingErrors returns the error for a config of each such plugin. A custom plugin may still have the name.
func lackingErrors() map[string]string {
	messages := make(map[string]string, len(lacking))
	for _, name := range lacking {
		messages[name] = "plugin '" + name + "' not enabled; it is a Kong Enterprise plugin that Sluice does not have" + substitutes[name]
	}
	return messages
}
