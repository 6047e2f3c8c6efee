// What the list and the catalog of plugins find a plugin by.
import { useInfo } from '@/api/info'
import type { Query } from '@/components/list/list'
import { originalOf } from './defined'
import { titleOf } from './titles'

/** Other words that users search for a plugin by. "quotas" is listed because other pages call a limiter's limits quotas. */
const synonyms: Array<[plugins: RegExp, words: string]> = [
  [/rate-?limiting|service-protection/, 'rate limits limiters quotas throttle throttling 429 too many requests abuse spikes'],
  [/^acme$/, 'automatic https tls ssl wildcard certificates letsencrypt lets encrypt'],
  [/^firewall$/, 'waf web application modsecurity coraza owasp crs core rule set seclang block attacks sql injection sqli xss'],
  [/^ip-restriction$/, 'block blocking ban deny allow whitelist allowlist blacklist blocklist denylist ips addresses cidr'],
  [/^acl$/, 'block deny allow whitelist allowlist blacklist blocklist denylist users consumers groups roles permissions authorization'],
  [/^bot-detection$/, 'block deny bots crawlers scrapers spiders user agents'],
  [/^request-termination$/, 'maintenance mode downtime offline 503 block disable turn off static fixed response'],
  [/^key-auth$/, 'api keys apikey tokens protect'],
  [/^(basic|ldap)-auth/, 'login log in username password protect'],
  [/^ldap-auth/, 'active directory'],
  [/^openid-connect$/, 'oidc sso single sign-on login log in oauth2 keycloak okta auth0 entra'],
  [/^(jwt|oauth2|oauth2-introspection|openid-connect)$/, 'bearer access tokens'],
  [/^mtls-auth$/, 'client certificates'],
  [/^(hmac-auth|standard-webhooks)$/, 'verify signatures signed'],
  [/^opa$/, 'authorization permissions policy policies rego'],
  [/^cors$/, 'cross-origin browser preflight allow origins'],
  [/^session$/, 'cookies login logout'],
  [/^proxy-cache/, 'cache caching speed up faster'],
  [/^(request|response)-transformer/, 'add set remove rename change modify rewrite headers body json'],
  [/^(request|route)-transformer/, 'change rewrite path url'],
  [/^exit-transformer$/, 'custom errors pages messages'],
  [/^redirect$/, 'moved url 301 302'],
  [/^request-size-limiting$/, 'maximum uploads payload body large 413'],
  [/^(request-validator|oas-validation)$/, 'validate validation schema'],
  [/^(oas-validation|mocking)$/, 'openapi swagger'],
  [/^mocking$/, 'fake stub'],
  [/^canary$/, 'a/b testing blue green split traffic gradual rollout'],
  [/^correlation-id$/, 'request id uuid'],
  [/^(prometheus|datadog|statsd|opentelemetry)$/, 'monitoring metrics statistics dashboards grafana'],
  [/^(opentelemetry|zipkin)$/, 'traces tracing spans jaeger'],
  [/^opentelemetry$/, 'otel otlp'],
  [/-log$|^syslog$|^loggly$/, 'access logs logging'],
  [/^ai-proxy/, 'llm openai anthropic chat models'],
  [/^(pre|post)-function$/, 'custom code scripts lua serverless'],
]

const synonymsOf = (name: string) => synonyms.filter(([plugins]) => plugins.test(name)).map(([, words]) => words).join(' ')

function hasWords(search: string, ...texts: string[]): boolean {
  const text = texts.join(' ').toLowerCase()
  return search.toLowerCase().split(/\s+/).every((word) => text.includes(word))
}

/** A clone is also found by the names of its original. */
const namesOf = (name: string) => [name, originalOf(name), titleOf(originalOf(name))]

/** Whether each word of a search is in a plugin's name, title, synonyms or description. */
export const matchesPlugin = (search: string, name: string, description = ''): boolean =>
  hasWords(search, ...namesOf(name), synonymsOf(originalOf(name)), description)

/** The plugins that a search names. Synonyms are a fallback, because their plugins' names share little to search by. */
function namesFor(search: string): string[] {
  const all = Object.keys(useInfo().info.value.plugins?.available_on_server ?? {})
  const named = all.filter((name) => hasWords(search, ...namesOf(name)))
  return named.length ? named : all.filter((name) => matchesPlugin(search, name))
}

/** The Admin API knows no titles or synonyms, so it is told which plugins they name. */
export function pluginQueries(text: string): Query[] {
  const plugins = namesFor(text).join(',') || undefined
  // Names have hyphens for spaces. Only a tag can have the spaces themselves.
  const spellings = new Set([text.replace(/\s+/g, '-'), text])
  return [...spellings].map((search) => ({ search, search_in: 'service,route,consumer,consumer_group', search_plugins: plugins }))
}
