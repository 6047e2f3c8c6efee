package problems

import "fmt"

// check is a kind of problem. Its value is the label of the metric, and must not change.
type check string

const (
	certificateExpired  check = "certificate_expired"
	certificateExpiring check = "certificate_expiring"
	certificateRenewal  check = "certificate_renewal_failing"
	uncoveredSNI        check = "uncovered_sni"
	noAuthentication    check = "no_authentication"
	lateAuthentication  check = "late_authentication"
	openAuthentication  check = "open_authentication"
	hiddenPlugin        check = "hidden_plugin"
	bypassedGuard       check = "bypassed_guard"
	replacedDenial      check = "replaced_denial"
	falseCondition      check = "false_condition"
	literalReference    check = "literal_vault_reference"
	duplicateRoute      check = "duplicate_route"
	literalPath         check = "literal_path"
	unusableURL         check = "unusable_url"
	unusableFile        check = "unusable_file"
	wrongPort           check = "wrong_port"
	riskyPattern        check = "risky_pattern"
	riskyConfig         check = "risky_config"
	ignoredField        check = "ignored_field"
	missingReference    check = "missing_reference"
	wrongReference      check = "wrong_reference"
	noPreflight         check = "no_preflight"
	exposedSecret       check = "exposed_secret"
	overriddenPlugin    check = "overridden_plugin"
	oddName             check = "odd_name"
	cannotEnable        check = "cannot_enable"
	fileNotLoaded       check = "file_not_loaded"
	routeCollision      check = "route_collision"
	failingService      check = "failing_service"
	refusingService     check = "refusing_service"
	abortedRequests     check = "aborted_requests"
	unroutedRequests    check = "unrouted_requests"
	untrustedProxy      check = "untrusted_proxy"
	unhealthyTarget     check = "unhealthy_target"
	unresolvedTarget    check = "unresolved_target"
	unresponsiveTarget  check = "unresponsive_target"
	handshakeFailed     check = "handshake_failed"
	dependencyDown      check = "dependency_down"
	limitNotEnforced    check = "limit_not_enforced"
	capacityReached     check = "capacity_reached"
	sharedRedis         check = "shared_redis"
	cookieMisses        check = "cookie_misses"
	outageShares        check = "outage_shares"
	heldBack            check = "held_back"
	nodeDisconnected    check = "node_disconnected"
	nodeUnknown         check = "node_unknown"
	allNodesDrained     check = "all_nodes_drained"
	nodeStuck           check = "node_stuck"
	nodeLagging         check = "node_lagging"
	diskUnwritable      check = "disk_unwritable"
	geoipNotLoaded      check = "geoip_not_loaded"
	storeUnwritable     check = "store_unwritable"
	ignoredStoreOption  check = "ignored_store_option"
	storeIsLocal        check = "store_is_local"
	kongChanged         check = "kong_changed"
	storeLost           check = "store_lost"
	controlPlaneDown    check = "control_plane_down"
	writesLost          check = "writes_lost"
	kubernetesBehind    check = "kubernetes_not_synced"
	kubernetesWatch     check = "kubernetes_watch_failing"
	kubernetesRejected  check = "kubernetes_rejected"
	quotaEvicted        check = "quota_evicted"
	callersFull         check = "callers_full"
	needsStore          check = "needs_store"
)

// class says whether alerts report a kind of problem, and how long it must last first.
type class int

const (
	// advice is about the configuration, and is never posted.
	advice class = iota + 1
	// symptom is about traffic. Alerts post it if it is a verdict of package harm, and not if it is an average.
	symptom
	// fault is a failure of the running gateway.
	fault
	// lastingFault also occurs briefly on a normal day, as during a rollout or after one failed call.
	lastingFault
	// targetFault harms nobody while other targets serve, and occurs for minutes in each rolling restart.
	targetFault
	// chronicFault can also come from one burst of requests, which keeps it listed for 5 minutes.
	chronicFault
)

// checks declares each kind of problem. Its literals have no field names, so that a new kind must choose its class.
var checks = map[check]struct {
	class           class
	severity, title string
	// meaning describes the check in docs/reference/problems.md. It is Markdown, with links relative to that page.
	meaning string
	// fix is the default of Problem.Fix.
	fix string
}{
	certificateExpired: {
		fault, Error, "Invalid certificate",
		"A certificate, chain or CA certificate that has expired or is not valid yet, also in a vault or a " +
			"[setting](../how-to/tls.md#renew-the-certificates-in-settings).",
		"Replace it with a current certificate, or delete it.",
	},
	certificateExpiring: {
		fault, Warning, "Expiring certificate",
		"A certificate that expires within 21 days, or a changed certificate file that was not loaded. The notice is shorter for short-lived " +
			"certificates, and for those that `acme` renews.",
		"Renew it, or find out why its automatic renewal fails.",
	},
	certificateRenewal: {
		fault, Warning, "Certificate order fails",
		"A domain for which `acme` [fails](../how-to/automatic-https.md#on-failure) to get a certificate, with the last error.",
		"Correct the cause. Retries are first minutes and then up to a day apart, unless the CA asks for more. " +
			"For an earlier one, ask the plugin to order, or edit a field other than its domains.",
	},
	uncoveredSNI: {
		advice, Warning, "Certificate for another name",
		"An SNI that no subject alternative name of its certificate matches. The `allow-` tag can also be on the certificate.",
		"Use a certificate that has this name as a subject alternative name, or correct the SNI.",
	},
	noAuthentication: {
		advice, Warning, "No authentication",
		"`acl`, `canary` by groups, or a consumer's or group's plugin, with no authentication plugin where it applies. Serverless functions, and " +
			"custom plugins without a [role](../extend/plugins.md#roles), count as authentication.",
		"Add an authentication plugin, such as key-auth, to the route or service.",
	},
	lateAuthentication: {
		advice, Warning, "Plugin runs too early",
		"A plugin that needs a consumer, but runs before every authentication plugin.",
		"Scope it to a route or service instead of a consumer, or use the field ordering to run the route's config of the plugin after authentication.",
	},
	openAuthentication: {
		advice,
		Warning,
		"Open route",
		"A route whose [several authentication plugins](../how-to/authentication.md#key-or-jwt) all let a request without credentials pass. It is not " +
			"reported if something else may refuse the request before a plugin or the upstream responds, such as `acl`, `opa` or custom code.",
		"To require one of the logins, add request-termination with status_code 401 to the anonymous consumer. If the route is public, tag it allow-open_authentication.",
	},
	hiddenPlugin: {
		advice,
		Warning,
		"Plugin hidden by a conditional one",
		"A config with a `condition` or `trigger` that [replaces](../start/concepts.md#plugin-precedence) a broader one, so that neither runs when " +
			"the condition is false.",
		"Make the more specific config cover the other's requests too, or use another plugin, or a clone of this one, for one of them. " +
			"If that is done or intended, tag either allow-hidden_plugin.",
	},
	bypassedGuard: {
		advice, Warning, "Guard bypassed",
		"A guarded route that [loses its own path](../traffic/routing.md#bypassed-guards) to a broader route to the same backend without that guard, " +
			"where the proxy does not enforce it. For example, that is a limit, a validator, or a login that covers only some methods or hosts.",
		"Or add the plugin to the broader route. If this is intended, tag either route allow-bypassed_guard.",
	},
	replacedDenial: {
		advice, Warning, "Denial replaced",
		"A more specific config that lets pass what a broader one denies or removes by name, such as the `deny` of `ip-restriction` or a " +
			"transformer's `remove`. Also one without an allow list that replaces one with it. " +
			"It is an error for the lists whose loss is [refused](../production/troubleshooting.md#refused-mistakes).",
		"Configs are not merged, so repeat those entries in the more specific one. If this is intended, tag that one allow-replaced_denial.",
	},
	falseCondition: {
		advice, Warning, "Comparison never matches",
		"A [comparison that never matches](../extend/conditions.md#comparisons-that-never-match) in a condition, or in a route's expression or `headers`.",
		"Correct the comparison.",
	},
	literalReference: {
		advice, Error, "Unresolved secret",
		"A [variable or vault reference](../production/troubleshooting.md#refused-mistakes) that is used as text, such as `key: ${API_KEY}`.",
		"",
	},
	duplicateRoute: {
		advice, Warning, "Duplicate route",
		"Two routes of a workspace with a common path and otherwise equal conditions.",
		"Delete one of them, or change its conditions.",
	},
	literalPath: {
		advice, Warning, "Path is not a pattern",
		"A path that looks like a pattern or a list, such as `/api/*`, `/users/:id` or `/admin,/internal`, or has a line break.",
		"Use a plain prefix such as /users, or a regular expression such as ~/users/[^/]+$. Only an expression can match the query.",
	},
	unusableURL: {
		advice, Error, "Unusable URL",
		"An endpoint of `http-log`, `zipkin` or `opentelemetry` with a scheme that the plugin cannot use.",
		"Change the scheme of the URL.",
	},
	unusableFile: {
		advice, Warning, "Unusable file",
		"In `sluice check` and dry runs, a [`.proto` file](../traffic/grpc-transcoding.md#the-file) that is unusable or has no methods.",
		"Correct the file or its path, and give it to every data plane.",
	},
	wrongPort: {
		advice, Warning, "Unusual port",
		"A service with plain text on port 443, or TLS on port 80, unless its host is an upstream.",
		"Change the protocol or the port.",
	},
	riskyPattern: {
		advice, Warning, "Risky pattern",
		"A regular expression that backtracks, that quoting has damaged, such as `\"\\bsecret\\b\"` in YAML, or that has delimiters, such as `/secret/i`; " +
			"a path pattern with a query; or an ambiguous [condition](../extend/conditions.md).",
		"Rewrite it.",
	},
	riskyConfig: {
		advice, Warning, "Risky configuration",
		"A value that rarely does what was meant, such as `cors` with `credentials` for any origin, or a limit by `X-Forwarded-For`. " +
			"A stored `openid-connect` without a client or audience is an error.",
		"",
	},
	ignoredField: {
		advice, Warning, "Ignored field",
		"A field that is set but has no effect, such as `redis` with `policy: local`, or `hash_on_header` without `hash_on`. Also [ignored " +
			"keywords](../how-to/validation.md#ignored-keywords) of a JSON Schema, [firewall rules without " +
			"effect](../security/firewall-rules.md#rules-without-effect), and a plugin's edit of a header that the gateway sets afterwards, such as " +
			"`X-Forwarded-Host`. For that header, use a [route filter](../traffic/traffic.md#headers).",
		"Remove what is ignored, or turn on what it needs.",
	},
	missingReference: {
		advice, Warning, "Missing entity",
		"A field, such as `anonymous`, or a condition that names an entity or vault prefix that its workspace lacks, or has only in another case. " +
			"Also a limit for an AI provider, model or MCP tool that no plugin in its scope has.",
		"Create it, or correct the name.",
	},
	wrongReference: {
		advice, Warning, "Wrong kind of entity",
		"An allow list of `acl` or `ai-mcp-proxy`, `canary` or a condition names a consumer group or consumer where that does not count, as without " +
			"`include_consumer_groups`. Also a plugin that names a route, and a service that the route does not use.",
		"Name the kind that the field expects, such as an ACL group that has the consumer. For consumer groups, set config.include_consumer_groups.",
	},
	noPreflight: {
		advice, Warning, "Preflight requests fail",
		"`cors` on a route whose `methods` lack `OPTIONS`, if a route without `methods` or `cors` takes its preflights, such as `/`.",
		"Add OPTIONS to the route's methods.",
	},
	exposedSecret: {
		advice, Warning, "Secret exposed to tenants",
		"With `enforce_rbac`, a plugin outside the default workspace that sends [an operator's secret](../security/tenants.md#an-operators-secrets), " +
			"and the entities that get it. Also a plugin from Kubernetes that sends a secret of a vault or the node.",
		"Remove what must not get the secret, replace the secret, and tag the plugin allow-exposed_secret.",
	},
	overriddenPlugin: {
		advice, Warning, "Operator's plugin overridden",
		"With `enforce_rbac`, a config outside the default workspace that runs in place of [an operator's " +
			"plugin](../security/tenants.md#an-operators-entities), or moves a plugin ahead of it.",
		"Delete the other config or its ordering, or tag this one allow-overridden_plugin.",
	},
	luaModule: {
		advice, Error, "Lua module unavailable",
		"Lua in a plugin's config that requires a module that is missing, cannot run, or is not allowed in [the " +
			"sandbox](../extend/lua.md#the-sandbox). The check runs on the control plane, which therefore needs the data planes' Lua settings and " +
			"modules.",
		"Use an installed module, and list it in untrusted_lua_sandbox_requires on both planes.",
	},
	luaUnsupported: {
		advice, Warning, "Unsupported Lua function",
		"Lua in a plugin's config that calls an [unsupported function](../extend/lua.md#unsupported-functions).",
		"Rewrite the code without it.",
	},
	oddName: {
		advice, Warning, "Odd name",
		"A header, argument, cookie, group, JSON member, claim, scope, host, origin, method, media type or credential that cannot match, such as " +
			"`\"banned,other\"`, `X-Internal-*` or `www.example.com:443`; see also [tolerated values](../start/kong-differences.md#tolerated-values).",
		"Correct the name wherever it is used.",
	},
	cannotEnable: {
		advice, Warning, "Plugin cannot be enabled",
		"A disabled plugin with a value that Sluice does not support or cannot build.",
		"Change that or delete the plugin. The response to enabling it has the reason.",
	},
	fileNotLoaded: {
		fault, Warning, "Edited file not loaded",
		"The last reload of the responding control plane's [startup file](../production/operating.md#reload-on-each-edit) failed.",
		"Correct the file before the next start. See the errors in the log, or with: sluice reload",
	},
	routeCollision: {
		advice, Warning, "Route collision",
		"A route that could take [another workspace's requests](../security/tenants.md#route-collisions), and the route that would lose them.",
		"Change the hosts or paths, or tag the route that loses requests allow-overlap.",
	},
	failingService: {
		symptom, Warning, "Failing service",
		"A service, or its `related` route, whose latest requests fail or hang. Also a service with over 1% failed requests in 5 minutes, " +
			"until it has recovered. It is an error above 5%, unless the latest requests succeed or get a configured response.",
		"See the reasons with: sluice requests --status 5xx",
	},
	refusingService: {
		symptom, Warning, "Requests refused",
		"A service or route that worked, and now responds with 4xx, which is an error. Also a service with at least 90% 4xx responses in 5 minutes, " +
			"out of 5 or more.",
		"See the reasons with: sluice requests --status 4xx",
	},
	abortedRequests: {
		symptom, Warning, "Clients give up",
		"A service whose clients disconnect before the response: at least 90% 4xx in 5 minutes, and mostly 499. " +
			"The tag `allow-refusing_service` silences it too.",
		"Check whether the upstream is slow or unreachable. See the requests with: sluice requests --outcome aborted",
	},
	unroutedRequests: {
		symptom, Error, "Route lost its requests",
		"A route whose requests [match no route](../how-to/alerts.md#routes-that-lose-their-requests) since a write, or a certificate whose names' " +
			"TLS handshakes fail.",
		"If it still has users, restore it or give them another route. See the requests with: sluice requests --status 404",
	},
	untrustedProxy: {
		advice, Warning, "Clients limited as one",
		"A load balancer that may be missing from `trusted_ips`: a rate limit refused its private address, or an address or country rule checked it, " +
			"ignoring `X-Forwarded-For` or `X-Real-IP`.",
		"If that is your load balancer, add it to trusted_ips. If real_ip_header is set, it must name a header that the balancer sends.",
	},
	unhealthyTarget: {
		targetFault, Error, "Unhealthy target",
		"A target that gets no requests from some data plane, because it is marked unhealthy.",
		"Repair or remove the target. Without active health checks, mark it healthy afterward.",
	},
	unresolvedTarget: {
		targetFault, Error, "Unresolved target",
		"A target that gets no requests from some data plane, because its host name does not resolve.",
		"Correct the host name or its DNS record.",
	},
	unresponsiveTarget: {
		targetFault, Warning, "Target not responding",
		"A target that still gets requests, but has not responded to some data plane for a minute. UDP targets are not checked.",
		"Repair or remove the target. Health checks can take such a target out of rotation.",
	},
	handshakeFailed: {
		lastingFault, Warning, "TLS handshake fails",
		"A data plane whose [CA or certificate](../production/identity.md#cluster-keys) does not match the control plane's.",
		"Give both planes the same cluster_cert. In pki mode, check cluster_ca_cert, cluster_server_name and the allowed common names.",
	},
	dependencyDown: {
		lastingFault, Error, "Dependency down",
		"Redis, a log server or another [dependency](../production/dependencies.md) whose last call failed.",
		"Check the server and its address.",
	},
	limitNotEnforced: {
		lastingFault, Error, "Rate limit not shared",
		"A [Redis](../production/dependencies.md#redis) in which rate limits cannot count.",
		"Make that Redis accept the counts. The node's log has the error.",
	},
	capacityReached: {
		chronicFault, Warning, "Capacity reached",
		"A [cache or queue](../production/sizing.md#capacities) that was too small in the last 5 minutes, or a busy " +
			"[firewall](../security/firewall.md#cost). " +
			"If a setting can raise the capacity, the problem names it.",
		"Add data planes.",
	},
	geoipNotLoaded: {
		lastingFault, Warning, "Country data not loaded",
		"A data plane that cannot load [`geoip_database`](../how-to/countries.md#updates), or has `geo-restriction` without that setting; an error " +
			"unless it has earlier data.",
		"Give the data planes a complete Country or City database, and name it in geoip_database.",
	},
	sharedRedis: {
		advice, Warning, "Cache shares the rate limits' Redis",
		"A Redis with `maxmemory` that holds both a cache and [rate limits](../security/rate-limiting.md#redis-memory).",
		"Move the cache to another Redis server. Another database of the same server is not enough.",
	},
	cookieMisses: {
		advice, Warning, "Cookies prevent cache hits",
		"A cache that [fetches the same page again](../how-to/caching.md#a-site-that-ignores-its-cookies) for visitors with other cookies, " +
			"more often than it has hits.",
		"If those pages are the same for everyone, send Cache-Control: public or remove the cookies. " +
			"See https://github.com/sluice-gateway/sluice/blob/main/docs/how-to/caching.md#a-site-that-ignores-its-cookies",
	},
	outageShares: {
		lastingFault, Warning, "Quotas on outage shares",
		"A connected data plane whose `cluster` limits get no response from the control plane, and admit only [its " +
			"share](../security/rate-limiting.md#control-plane-outages).",
		"Check the load of the control planes and of PostgreSQL, and the node's link to them.",
	},
	heldBack: {
		lastingFault, Warning, "Held back",
		"An entity that a data plane cannot use, and [holds back](../production/held-back.md). It is an error if requests get 503.",
		"Correct the entity, or give the data planes what it needs.",
	},
	nodeDisconnected: {
		fault, Warning, "Disconnected node",
		"A data plane that vanished without a shutdown in the last 15 minutes. It is an error, and is posted, only while no data plane is connected.",
		"Check that it runs and can reach cluster_listen. If it is gone for good, run: sluice nodes forget ID",
	},
	nodeUnknown: {
		lastingFault, Warning, "Node state unknown",
		"A data plane whose control plane sends no heartbeats, or any absent one while this control plane is cut off from PostgreSQL and the others. " +
			"It is an error while no data plane is connected.",
		"It may still serve, without getting changes. Check that all control planes run and can reach PostgreSQL.",
	},
	allNodesDrained: {
		lastingFault, Error, "All nodes drained",
		"Every connected data plane is draining.",
		"Start another data plane, or run: sluice nodes drain --off ID",
	},
	nodeStuck: {
		lastingFault, Error, "Node not updating",
		"A connected data plane that does not update, such as one that is [too old](../production/upgrading.md#from-an-older-release).",
		"See its log, and: sluice nodes",
	},
	nodeLagging: {
		lastingFault, Warning, "Lagging node",
		"A data plane that is more than 5 seconds behind the configuration.",
		"Check its CPU, memory and network.",
	},
	diskUnwritable: {
		fault, Error, "Node cannot save its configuration",
		"A data plane that cannot write its disk cache or prefix, so a restart would lose changes.",
		"Free space in its prefix, or make it writable. Do not restart it while the control plane is down.",
	},
	storeUnwritable: {
		fault, Error, "Store not writable",
		"The responding control plane's disk is full or read-only, its store file is gone, PostgreSQL is down or refused the last write, or the " +
			"ledger of usage cannot be written.",
		"Free space in the prefix, or restore the connection to a writable PostgreSQL. After a disk error, restart the control plane.",
	},
	ignoredStoreOption: {
		advice, Warning, "Ignored store option",
		"An option of the responding control plane's [`store_url`](../production/high-availability.md#the-url) that has no effect, such as " +
			"`search_path`.",
		"Remove the option from store_url, and restart the control plane.",
	},
	storeIsLocal: {
		advice, Warning, "Store is not in PostgreSQL",
		"The responding control plane has [`pg_*` settings](../start/kong-database.md#settings), but keeps its store in a file. " +
			"PostgreSQL needs `store_url`.",
		"Remove the ignored settings, or set that and move the store there with backup and restore.",
	},
	kongChanged: {
		fault, Error, "Kong has changes that were not copied",
		"[Kong's tables](../start/kong-database.md#if-kong-is-written-to-afterwards) differ from what the store has copied.",
		KongChangedFix,
	},
	storeLost: {
		fault,
		Error,
		"Store lost",
		"A [lost store](../production/lost-store.md#after-a-lost-store).",
		"Stop the control plane and restore a backup, or apply the whole configuration. To refill the store with single writes, first run: sluice nodes release. To serve this store as it is, run: sluice nodes release --force",
	},
	controlPlaneDown: {
		lastingFault, Warning, "Control plane down",
		"Another control plane that stopped sending heartbeats in the last 15 minutes.",
		"Check that it runs and can reach PostgreSQL.",
	},
	writesLost: {
		fault, Error, "Writes lost",
		"Each [write that the store has lost](../production/lost-store.md#release-held-nodes), as in a PostgreSQL failover, and the data planes that " +
			"keep their configuration because of it.",
		"Repeat the lost writes, above all revocations. To accept the loss of the others, run: sluice nodes release",
	},
	kubernetesBehind: {
		lastingFault, Error, "Kubernetes changes are waiting",
		"The responding control plane's [Kubernetes controller](../kubernetes/kubernetes-controller.md) is behind or cannot hold its Lease.",
		"See the control plane's log.",
	},
	kubernetesWatch: {
		lastingFault, Error, "Kubernetes watch failing",
		"The Kubernetes controller cannot list or watch a kind of object.",
		"Check the API server and the controller's RBAC rules.",
	},
	kubernetesRejected: {
		lastingFault, Warning, "Kubernetes objects refused",
		"The Kubernetes controller refuses objects, in whole or in part.",
		"See the controller's Warning Events.",
	},
	needsStore: {
		advice, Warning, "Lost in a takeover",
		"On a [stateless control plane](../kubernetes/stateless.md#what-a-takeover-loses), a plugin whose state is lost when the leader changes, such " +
			"as a monthly `cluster` quota.",
		"Configure it to keep no state in the control plane, or use the chart's mode hybrid or ha.",
	},
	quotaEvicted: {
		fault, Error, "Quota counts lost",
		"In the last 24 hours, a [full counter table](../security/rate-limiting.md#many-keys) dropped the count of a window of a day or more.",
		"Raise rate_limiting_max_keys on the control planes above the number of clients with a daily or longer limit.",
	},
	callersFull: {
		advice, Warning, "Record of callers is full",
		"The [record of callers](../security/usage.md#callers-of-a-route) has reached [its limit](../production/limits.md#callers), and has dropped " +
			"calls of the last 35 days.",
		"Do not take a short list of callers as proof that nobody else calls a route. The problem ends when the dropped calls are 35 days old.",
	},
}

// KongChangedFix names the acts that end a difference between Kong's tables and the store's copy of them.
const KongChangedFix = "Stop Kong. To copy again, which discards the changes made in Sluice, run: sluice migrate --replace. " +
	"To keep the store as it is, repeat Kong's changes, above all revocations, and run: sluice migrate --mark-copied"

// allowTag, followed by the name of a check, is a tag that turns the check off for an entity.
const allowTag = "allow-"

// at returns a problem of the entity e.
func (c check) at(e Entity, format string, args ...any) *Problem {
	about := checks[c]
	return &Problem{Check: string(c), Severity: about.severity, Title: about.title, Entity: e, Message: fmt.Sprintf(format, args...), Fix: about.fix}
}

// errorIf raises the severity of p if serious is set.
func (p *Problem) errorIf(serious bool) *Problem {
	if serious {
		p.Severity = Error
	}
	return p
}
