// Package plugins lists the bundled plugins. Each has a folder here and a line in All. The control
// plane uses their schemas, entities and endpoints; data planes use their phases and commands.
//
// Add out-of-tree plugins with NewRegistry:
//
//	plugins.NewRegistry(append(slices.Clone(plugins.All), mine.Plugin))
package plugins

import (
	"sync"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/plugins/acme"
	"github.com/sluice-gateway/sluice/shared/plugins/aia2aproxy"
	"github.com/sluice-gateway/sluice/shared/plugins/aimcpoauth2"
	"github.com/sluice-gateway/sluice/shared/plugins/aimcpproxy"
	"github.com/sluice-gateway/sluice/shared/plugins/aipromptdecorator"
	"github.com/sluice-gateway/sluice/shared/plugins/aipromptguard"
	"github.com/sluice-gateway/sluice/shared/plugins/aiprompttemplate"
	"github.com/sluice-gateway/sluice/shared/plugins/aiproxy"
	"github.com/sluice-gateway/sluice/shared/plugins/aiproxyadvanced"
	"github.com/sluice-gateway/sluice/shared/plugins/airatelimitingadvanced"
	"github.com/sluice-gateway/sluice/shared/plugins/airequesttransformer"
	"github.com/sluice-gateway/sluice/shared/plugins/airesponsetransformer"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
	"github.com/sluice-gateway/sluice/shared/plugins/azurefunctions"
	"github.com/sluice-gateway/sluice/shared/plugins/basicauth"
	"github.com/sluice-gateway/sluice/shared/plugins/botdetection"
	"github.com/sluice-gateway/sluice/shared/plugins/canary"
	"github.com/sluice-gateway/sluice/shared/plugins/correlationid"
	"github.com/sluice-gateway/sluice/shared/plugins/cors"
	"github.com/sluice-gateway/sluice/shared/plugins/datadog"
	"github.com/sluice-gateway/sluice/shared/plugins/degraphql"
	"github.com/sluice-gateway/sluice/shared/plugins/exittransformer"
	"github.com/sluice-gateway/sluice/shared/plugins/filelog"
	"github.com/sluice-gateway/sluice/shared/plugins/firewall"
	"github.com/sluice-gateway/sluice/shared/plugins/forwardauth"
	"github.com/sluice-gateway/sluice/shared/plugins/forwardproxy"
	"github.com/sluice-gateway/sluice/shared/plugins/georestriction"
	"github.com/sluice-gateway/sluice/shared/plugins/graphqlratelimitingadvanced"
	"github.com/sluice-gateway/sluice/shared/plugins/grpcgateway"
	"github.com/sluice-gateway/sluice/shared/plugins/grpcweb"
	"github.com/sluice-gateway/sluice/shared/plugins/hmacauth"
	"github.com/sluice-gateway/sluice/shared/plugins/htpasswdauth"
	"github.com/sluice-gateway/sluice/shared/plugins/httplog"
	"github.com/sluice-gateway/sluice/shared/plugins/iprestriction"
	"github.com/sluice-gateway/sluice/shared/plugins/jsonthreatprotection"
	"github.com/sluice-gateway/sluice/shared/plugins/jwt"
	"github.com/sluice-gateway/sluice/shared/plugins/jwtsigner"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/loggly"
	"github.com/sluice-gateway/sluice/shared/plugins/mocking"
	"github.com/sluice-gateway/sluice/shared/plugins/mtlsauth"
	"github.com/sluice-gateway/sluice/shared/plugins/nginxdirectives"
	"github.com/sluice-gateway/sluice/shared/plugins/oasvalidation"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2introspection"
	"github.com/sluice-gateway/sluice/shared/plugins/opa"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
	"github.com/sluice-gateway/sluice/shared/plugins/opentelemetry"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/plugins/postfunction"
	"github.com/sluice-gateway/sluice/shared/plugins/prefunction"
	"github.com/sluice-gateway/sluice/shared/plugins/prometheus"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
	"github.com/sluice-gateway/sluice/shared/plugins/ratelimiting"
	"github.com/sluice-gateway/sluice/shared/plugins/ratelimitingadvanced"
	"github.com/sluice-gateway/sluice/shared/plugins/redirect"
	"github.com/sluice-gateway/sluice/shared/plugins/requestsizelimiting"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttermination"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
	"github.com/sluice-gateway/sluice/shared/plugins/requestvalidator"
	"github.com/sluice-gateway/sluice/shared/plugins/responseratelimiting"
	"github.com/sluice-gateway/sluice/shared/plugins/responsetransformer"
	"github.com/sluice-gateway/sluice/shared/plugins/retry"
	"github.com/sluice-gateway/sluice/shared/plugins/routebyheader"
	"github.com/sluice-gateway/sluice/shared/plugins/routetransformeradvanced"
	"github.com/sluice-gateway/sluice/shared/plugins/serviceprotection"
	"github.com/sluice-gateway/sluice/shared/plugins/session"
	"github.com/sluice-gateway/sluice/shared/plugins/standardwebhooks"
	"github.com/sluice-gateway/sluice/shared/plugins/statsd"
	"github.com/sluice-gateway/sluice/shared/plugins/syslog"
	"github.com/sluice-gateway/sluice/shared/plugins/tcplog"
	"github.com/sluice-gateway/sluice/shared/plugins/udplog"
	"github.com/sluice-gateway/sluice/shared/plugins/upstreamoauth"
	"github.com/sluice-gateway/sluice/shared/plugins/upstreamtimeout"
	"github.com/sluice-gateway/sluice/shared/plugins/zipkin"
)

// All lists the bundled plugins.
var All = []*pdk.Plugin{
	withHints(acl.Plugin, acl.Hints),
	withHints(acme.Plugin, acme.Hints),
	withHints(aia2aproxy.Plugin, aia2aproxy.Hints),
	withHints(aimcpproxy.Plugin, aimcpproxy.Hints),
	withHints(aipromptdecorator.Plugin, aipromptdecorator.Hints),
	withHints(aipromptguard.Plugin, aipromptguard.Hints),
	withHints(aiprompttemplate.Plugin, aiprompttemplate.Hints),
	withHints(aiproxy.Plugin, aiproxy.Hints),
	withHints(aiproxyadvanced.Plugin, aiproxyadvanced.Hints),
	withHints(airatelimitingadvanced.Plugin, airatelimitingadvanced.Hints),
	withHints(airequesttransformer.Plugin, airequesttransformer.Hints),
	withHints(airesponsetransformer.Plugin, airesponsetransformer.Hints),
	withHints(awslambda.Plugin, awslambda.Hints),
	withHints(azurefunctions.Plugin, azurefunctions.Hints),
	withHints(basicauth.Plugin, basicauth.Hints),
	withHints(botdetection.Plugin, botdetection.Hints),
	withHints(canary.Plugin, canary.Hints),
	withHints(correlationid.Plugin, correlationid.Hints),
	withHints(cors.Plugin, cors.Hints),
	withHints(datadog.Plugin, datadog.Hints),
	withHints(degraphql.Plugin, degraphql.Hints),
	withHints(exittransformer.Plugin, exittransformer.Hints),
	withHints(filelog.Plugin, filelog.Hints),
	withHints(firewall.Plugin, firewall.Hints),
	withHints(forwardauth.Plugin, forwardauth.Hints),
	withHints(opa.Plugin, opa.Hints),
	withHints(forwardproxy.Plugin, forwardproxy.Hints),
	withHints(georestriction.Plugin, georestriction.Hints),
	withHints(grpcgateway.Plugin, grpcgateway.Hints),
	withHints(grpcweb.Plugin, grpcweb.Hints),
	withHints(hmacauth.Plugin, hmacauth.Hints),
	withHints(htpasswdauth.Plugin, htpasswdauth.Hints),
	withHints(httplog.Plugin, httplog.Hints),
	withHints(oauth2introspection.Plugin, oauth2introspection.Hints),
	withHints(iprestriction.Plugin, iprestriction.Hints),
	withHints(jsonthreatprotection.Plugin, jsonthreatprotection.Hints),
	withHints(jwt.Plugin, jwt.Hints),
	withHints(jwtsigner.Plugin, jwtsigner.Hints),
	withHints(keyauth.Plugin, keyauth.Hints),
	withHints(ldapauth.Plugin, ldapauth.Hints),
	withHints(ldapauth.Advanced, ldapauth.AdvancedHints),
	withHints(loggly.Plugin, loggly.Hints),
	withHints(aimcpoauth2.Plugin, aimcpoauth2.Hints),
	withHints(mtlsauth.Plugin, mtlsauth.Hints),
	withHints(nginxdirectives.Plugin, nginxdirectives.Hints),
	withHints(oasvalidation.Plugin, oasvalidation.Hints),
	withHints(mocking.Plugin, mocking.Hints),
	withHints(oauth2.Plugin, oauth2.Hints),
	withHints(openidconnect.Plugin, openidconnect.Hints),
	withHints(opentelemetry.Plugin, opentelemetry.Hints),
	withHints(prometheus.Plugin, prometheus.Hints),
	withHints(proxycache.Plugin, proxycache.Hints),
	withHints(proxycache.Advanced, proxycache.AdvancedHints),
	withHints(ratelimiting.Plugin, ratelimiting.Hints),
	withHints(ratelimitingadvanced.Plugin, ratelimitingadvanced.Hints),
	withHints(graphqlratelimitingadvanced.Plugin, graphqlratelimitingadvanced.Hints),
	withHints(serviceprotection.Plugin, serviceprotection.Hints),
	withHints(redirect.Plugin, redirect.Hints),
	withHints(requestsizelimiting.Plugin, requestsizelimiting.Hints),
	withHints(requesttermination.Plugin, requesttermination.Hints),
	withHints(requesttransformer.Plugin, requesttransformer.Hints),
	withHints(requesttransformer.Advanced, requesttransformer.AdvancedHints),
	withHints(routetransformeradvanced.Plugin, routetransformeradvanced.Hints),
	withHints(requestvalidator.Plugin, requestvalidator.Hints),
	withHints(responseratelimiting.Plugin, responseratelimiting.Hints),
	withHints(responsetransformer.Plugin, responsetransformer.Hints),
	withHints(responsetransformer.Advanced, responsetransformer.AdvancedHints),
	withHints(retry.Plugin, retry.Hints),
	withHints(routebyheader.Plugin, routebyheader.Hints),
	withHints(session.Plugin, session.Hints),
	withHints(standardwebhooks.Plugin, standardwebhooks.Hints),
	withHints(statsd.Plugin, statsd.Hints),
	withHints(syslog.Plugin, syslog.Hints),
	withHints(tcplog.Plugin, tcplog.Hints),
	withHints(udplog.Plugin, udplog.Hints),
	withHints(upstreamoauth.Plugin, upstreamoauth.Hints),
	withHints(upstreamtimeout.Plugin, upstreamtimeout.Hints),
	withHints(zipkin.Plugin, zipkin.Hints),
	withHints(postfunction.Plugin, postfunction.Hints),
	withHints(prefunction.Plugin, prefunction.Hints),
}

// Bundled returns the registry of All. It is built on first use.
var Bundled = sync.OnceValue(func() *Registry { return &Registry{Set: pluginset.NewBundled(compile(All)...)} })
