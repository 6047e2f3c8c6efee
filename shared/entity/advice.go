package entity

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file declares the mistakes in core entities and vaults that validation accepts.

var serviceRules = []schema.Rule{schema.RefersTo("ca_certificates", "ca_certificates.id")}

func routeRules(flavor Flavor) []schema.Rule {
	rules := []schema.Rule{
		schema.RefersTo("listeners", "listeners.name"),
		schema.Matches(schema.NameRoutePath, "paths"),
		schema.Matches(schema.NameMethod, "methods"),
		schema.Matches(schema.NameHeaderValue, "headers"),
		schema.Ignored("https_redirect_status_code").If("protocols", "http"),
	}
	if flavor != Traditional {
		rules = append(rules, schema.Ignored("path_handling").Because("v1 needs router_flavor = traditional"))
	}
	return rules
}

var listenerRules = []schema.Rule{
	schema.RefersTo("certificates", "certificates.id"),
	schema.RefersTo("ca_certificates", "ca_certificates.id"),
}

func upstreamRules() []schema.Rule {
	const (
		active          = "healthchecks.active."
		passive         = "healthchecks.passive."
		probesHealthy   = active + "healthy.interval"
		probesUnhealthy = active + "unhealthy.interval"
		activeFailures  = active + "unhealthy.http_failures " + active + "unhealthy.tcp_failures " + active + "unhealthy.timeouts"
		passiveFailures = passive + "unhealthy.http_failures " + passive + "unhealthy.tcp_failures " + passive + "unhealthy.timeouts"
		staysUnhealthy  = "A target that becomes unhealthy gets no requests until it is marked healthy through the Admin API."
	)

	rules := []schema.Rule{
		schema.Ignored("healthchecks.active").Unless(probesHealthy + " " + probesUnhealthy),
		schema.Ignored(activeFailures).Unless(probesHealthy),
		schema.Ignored(active+"http_path "+active+"headers").If(active+"type", "tcp"),
		schema.Ignored(active+"https_*").Unless(active+"type", "https", "grpcs"),
		schema.Ignored(passive + "unhealthy.http_statuses").Unless(passive + "unhealthy.http_failures"),
		schema.Risk("Probes never mark a target unhealthy.").Unless(activeFailures).If(probesHealthy),
		schema.Risk("Probes never mark a target healthy again.").Unless(active + "healthy.successes").If(probesUnhealthy),
		schema.Risk(staysUnhealthy).Unless(probesUnhealthy).If(probesHealthy).If(activeFailures),
		schema.Risk(staysUnhealthy).Unless(probesUnhealthy).If(passiveFailures),
		schema.Ignored(passive + "type").Because("passive checks work the same for every type"),
		schema.Ignored("slots").Because("the balancer needs no fixed number of slots"),
		schema.Ignored("hash_on_cookie*").Unless("hash_on hash_fallback", "cookie"),
		schema.Ignored("outlier_detection.min_requests").Unless("outlier_detection.error_percent"),
		schema.Ignored("limits.max_pending").Unless("limits.max_connections"),
		schema.Ignored("limits.pending_timeout").Unless("limits.max_pending"),
		schema.Matches(schema.NameArgument, "hash_*_query_arg"),
		schema.Matches(schema.NameGroup, "hash_*_uri_capture zone_label"),
	}

	for _, input := range []string{"header", "query_arg", "uri_capture"} {
		rules = append(rules,
			schema.Ignored("hash_on_"+input).Unless("hash_on", input),
			schema.Ignored("hash_fallback_"+input).Unless("hash_fallback", input))
	}
	return rules
}

var hcvRules = []schema.Rule{
	schema.Ignored("config.*_login_path").Because("the cloud auth methods are not supported"),
	schema.Ignored("config.token").Unless("config.auth_method", "token"),
	schema.Ignored("config.kube_*").Unless("config.auth_method", "kubernetes"),
	schema.Ignored("config.approle_*").Unless("config.auth_method", "approle"),
	schema.Ignored("config.cert_auth_*").Unless("config.auth_method", "cert"),
	schema.Ignored("config.jwt_role").Unless("config.auth_method", "jwt"),
	schema.Ignored("config.oauth2_*").Unless("config.auth_method", "jwt", "oauth2"),
}

var awsRules = []schema.Rule{schema.Ignored("config.role_session_name").Unless("config.assume_role_arn")}

var urlUserInfo = regexp.MustCompile(`^[^/]*//[^/?#]*@`)

// droppedFromService reports the parts of a URL that expandURL discards.
func droppedFromService(in, _ schema.Object) (field, warning string) {
	url := schema.GetString(in, "url")
	switch {
	case urlUserInfo.MatchString(url):
		return "url", "the user name and password are dropped; to send them, add an Authorization header with request-transformer"
	case strings.ContainsAny(url, "?;#"):
		return "url", "the query, or whatever else follows the path, is dropped; to send a query, use add.querystring of request-transformer"
	}
	return "", ""
}

// droppedFromUpstream reports the values that normalizeAlgorithm overrules.
func droppedFromUpstream(in, written schema.Object) (field, warning string) {
	hashes := cmp.Or(schema.GetString(in, "hash_on"), schema.GetString(written, "hash_on"), "none") != "none"
	switch algorithm := schema.GetString(in, "algorithm"); algorithm {
	case "consistent-hashing":
		if !hashes {
			return "algorithm", "consistent-hashing needs hash_on, so round-robin is used"
		}
	case "least-connections", "latency", stickySessions:
		if hashes {
			return "hash_on", "it is dropped, because the algorithm is " + algorithm
		}
	}
	return "", ""
}

// droppedFromCA reports a digest that is not that of the certificate.
func droppedFromCA(in, written schema.Object) (field, warning string) {
	if in["cert_digest"] == nil {
		return "", ""
	}
	derived := schema.Object{"cert": cmp.Or(schema.GetString(in, "cert"), schema.GetString(written, "cert"))}
	if err := setDigest(derived); err != nil || derived["cert_digest"] == in["cert_digest"] {
		return "", ""
	}
	return "cert_digest", "ignored, because it is computed from cert"
}
