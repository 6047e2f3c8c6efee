package entity

import "github.com/sluice-gateway/sluice/shared/schema"

var certificatesDescriptions = schema.Descriptions{
	"cert":     "Certificate chain in PEM format, leaf first.",
	"key":      "Private key in PEM format.",
	"cert_alt": "Second chain with a different key type, to serve both RSA and ECDSA.",
	"key_alt":  "Private key of cert_alt.",
	"snis":     "Server names to serve the certificate for.",
}

var snisDescriptions = schema.Descriptions{
	"name":        "Server name, optionally with a wildcard.",
	"certificate": "Certificate to serve for this name.",
}

var caCertificatesDescriptions = schema.Descriptions{
	"cert":        "CA certificate in PEM format.",
	"cert_digest": "SHA-256 digest of the certificate, computed automatically.",
}

var parametersDescriptions = schema.Descriptions{
	"key":   "Name of the cluster parameter.",
	"value": "Value of the parameter.",
}

var clusteringDataPlanesDescriptions = schema.Descriptions{
	"id":                            "Node ID.",
	"last_seen":                     "Time of the last contact, in Unix seconds.",
	"ip":                            "IP address that the node connected from.",
	"config_hash":                   "Hash of the configuration that the node serves.",
	"hostname":                      "Host name of the node.",
	"version":                       "Version that the node reports.",
	"sync_status":                   "Whether the node can apply the configuration.",
	"labels":                        "Labels from the node's settings.",
	"cert_details":                  "The node's cluster certificate.",
	"cert_details.expiry_timestamp": "Expiry time, in Unix seconds.",
	"rpc_capabilities":              "RPC capabilities, for compatibility with Kong.",
}

var consumersDescriptions = schema.Descriptions{
	"username":  "Unique username. Either this or custom_id is required.",
	"custom_id": "Unique ID of the consumer in your own system.",
}

var customPluginsDescriptions = schema.Descriptions{
	"name":    "Name by which plugin configs select the plugin.",
	"schema":  "Lua code of schema.lua.",
	"handler": "Lua code of handler.lua.",
	"role":    "The handler's SLUICE_ROLE, which the control plane fills in.",
}

var clonedPluginsDescriptions = schema.Descriptions{
	"name":     "Name by which plugin configs select the clone.",
	"ref":      "Bundled plugin to clone. It cannot change while the clone has configs.",
	"priority": "Position among the plugins; a higher one runs earlier. Defaults to the position of the original.",
}

var consumerGroupsDescriptions = schema.Descriptions{
	"name": "Unique name of the group.",
}

var consumerGroupConsumersDescriptions = schema.Descriptions{
	"consumer":       "Member of the group.",
	"consumer_group": "Group that the consumer belongs to.",
}

var filterChainsDescriptions = schema.Descriptions{
	"name":            "Unique name of the chain.",
	"enabled":         "Whether the chain runs.",
	"route":           "Route that the chain is attached to.",
	"service":         "Service that the chain is attached to.",
	"filters":         "WebAssembly filters, in execution order.",
	"filters.name":    "Name of an installed filter.",
	"filters.enabled": "Whether the filter runs.",
	"filters.config":  "Configuration passed to the filter.",
}

var keySetsDescriptions = schema.Descriptions{
	"name": "Unique name of the key set.",
}

var keysDescriptions = schema.Descriptions{
	"set":             "Key set that contains the key.",
	"name":            "Unique name of the key.",
	"kid":             "Key ID, unique within its set.",
	"jwk":             "The key as a JSON Web Key.",
	"pem":             "The key pair in PEM format.",
	"pem.private_key": "Private key.",
	"pem.public_key":  "Public key.",
}

var partialsDescriptions = schema.Descriptions{
	"name":   "Unique name of the partial.",
	"config": "Values shared by the plugins that link to the partial.",
}

var pluginsDescriptions = schema.Descriptions{
	"log_only":       "Record and count the requests that the plugin would refuse, but let them pass.",
	"counter_scope":  "Rate limiters on routes share their counters if they have the same UUID here.",
	"name":           "Plugin to run, such as key-auth.",
	"instance_name":  "Unique name of this plugin instance.",
	"route":          "Run only for this route.",
	"service":        "Run only for this service.",
	"consumer":       "Run only for this authenticated consumer.",
	"consumer_group": "Run only for members of this consumer group.",
	"config":         "Plugin options, described at /schemas/plugins/NAME.",
	"protocols":      "Protocols that the plugin runs for.",
	"enabled":        "Whether the plugin runs.",
	"expressions":    "CEL expressions that compute fields of the config in Kong.",
}

var routesDescriptions = schema.Descriptions{
	"name":                       "Unique name of the route.",
	"protocols":                  "Protocols that the route accepts.",
	"https_redirect_status_code": "Status for HTTP requests to an HTTPS-only route. A 3xx status redirects.",
	"strip_path":                 "Remove the matched prefix from the upstream path.",
	"preserve_host":              "Send the client's Host header upstream instead of the service's host.",
	"request_buffering":          "Read the whole request body before proxying.",
	"response_buffering":         "Buffer the response so that a slow client does not hold up the upstream.",
	"service":                    "Service that receives matching requests.",
	"snis":                       "TLS server names to match.",
	"sources":                    "Client addresses to match, for stream routes.",
	"sources.ip":                 "IP address or CIDR range.",
	"sources.port":               "Source port.",
	"destinations":               "Listener addresses to match, for stream routes.",
	"destinations.ip":            "IP address or CIDR range.",
	"destinations.port":          "Destination port.",
	"methods":                    "HTTP methods to match.",
	"hosts":                      "Hosts to match, optionally with a leading or trailing wildcard.",
	"paths":                      "Path prefixes to match. Start with ~ for a regular expression, or = to match whole segments.",
	"headers":                    "Headers to match. Each must have one of its listed values.",
	"regex_priority":             "Precedence among routes with regular expression paths. Higher wins.",
	"path_handling":              "How the service's path and the request path are joined. v1 needs router_flavor = traditional.",
	"expression":                 "Expression that requests must match.",
	"priority":                   "Precedence among expression routes. Higher wins.",
	"fallback":                   "Rank this expression route below the routes without an expression, instead of above them.",
	"tie_break":                  "Precedence among routes of equal priority. The smaller text wins.",
	"listeners":                  "Names of the listeners that serve the route, instead of proxy_listen and stream_listen.",
}

var servicesDescriptions = schema.Descriptions{
	"name":               "Unique name of the service.",
	"retries":            "Maximum number of retries after a failed attempt to proxy.",
	"protocol":           "Protocol used to connect to the upstream.",
	"host":               "Host name or IP address of the server, or the name of an upstream to load balance over.",
	"port":               "Port of the upstream server.",
	"path":               "Path prefix of upstream requests.",
	"connect_timeout":    "Connect timeout, in milliseconds.",
	"write_timeout":      "Timeout between two writes to the upstream, in milliseconds.",
	"read_timeout":       "Timeout between two reads from the upstream, in milliseconds.",
	"client_certificate": "Client certificate for mTLS to the upstream.",
	"tls_verify":         "Verify the upstream's certificate. Null verifies, unless nginx_proxy_proxy_ssl_verify is off.",
	"tls_verify_depth":   "Maximum depth of the upstream's certificate chain. Null uses the node's setting.",
	"ca_certificates":    "IDs of the CA certificates that verify the upstream.",
	"enabled":            "When false, the service's routes match no requests.",
}

var tagsDescriptions = schema.Descriptions{
	"tag":         "The tag.",
	"entity_name": "Type of the tagged entity, such as services.",
	"entity_id":   "ID of the tagged entity.",
}

var targetsDescriptions = schema.Descriptions{
	"created_at": "Creation time, in Unix seconds with a fraction.",
	"updated_at": "Time of the last update, in Unix seconds with a fraction.",
	"upstream":   "Upstream that the target belongs to.",
	"target":     "Address as host:port. The port defaults to 8000.",
	"weight":     "Relative share of the traffic. 0 disables the target.",
}

var upstreamsDescriptions = schema.Descriptions{
	"name":                          "Host name by which services refer to the upstream.",
	"hash_on":                       "Input for consistent hashing.",
	"hash_fallback":                 "Input to hash when the request lacks that of hash_on.",
	"hash_on_header":                "Header to hash when hash_on is header.",
	"hash_fallback_header":          "Header to hash when hash_fallback is header.",
	"hash_on_cookie":                "Cookie to hash. It is set if the request lacks it.",
	"hash_on_cookie_path":           "Path attribute of the hash cookie.",
	"hash_on_query_arg":             "Query parameter to hash when hash_on is query_arg.",
	"hash_fallback_query_arg":       "Query parameter to hash when hash_fallback is query_arg.",
	"hash_on_uri_capture":           "Path capture to hash when hash_on is uri_capture.",
	"hash_fallback_uri_capture":     "Path capture to hash when hash_fallback is uri_capture.",
	"slots":                         "Stored for compatibility with Kong. The balancer does not use it.",
	"host_header":                   "Host header to send to the targets.",
	"client_certificate":            "Client certificate for mTLS to the targets.",
	"use_srv_name":                  "Use the host name from the SRV record as the Host header.",
	"healthchecks":                  "Health checks, which each node runs independently.",
	"healthchecks.threshold":        "Percentage of healthy target weight at or below which all requests go to failover targets, or else get 503.",
	"healthchecks.active":           "Periodic probes of each target. They need an interval, and a count of failures or successes to change its health.",
	"healthchecks.active.type":      "Protocol of the probes, whatever the service's is. tcp only opens a connection.",
	"healthchecks.active.timeout":   "Probe timeout, in seconds. A slower probe counts only toward unhealthy.timeouts.",
	"healthchecks.active.https_sni": "Server name that TLS probes send (SNI) and verify. Defaults to the names of the services that use the upstream.",
	"healthchecks.active.https_verify_certificate": "Verify the target's certificate in TLS probes, with the CAs of the services that use the upstream.",
	"healthchecks.active.headers":                  "Headers of HTTP probes.",
	"healthchecks.active.concurrency":              "Maximum number of concurrent probes.",
	"healthchecks.active.http_path":                "Path that HTTP probes GET, without the service's path. For gRPC probes, the service name after a slash.",
	"healthchecks.active.healthy.interval":         "Seconds between probes of healthy targets. With 0, probes never notice that a target fails.",
	"healthchecks.active.unhealthy.interval":       "Seconds between probes of unhealthy targets. With 0, probes never bring a target back.",
	"healthchecks.passive":                         "Checks based on proxied traffic. An unhealthy target gets none, so it needs active probes or an operator to bring it back.",
	"healthchecks.passive.type":                    "Stored for compatibility with Kong. Passive checks do not use it.",
	"healthchecks.*.healthy":                       "Criteria for marking a target healthy.",
	"healthchecks.active.healthy.successes":        "Successful probes in a row that bring an unhealthy target back. With 0, probes do not do that, and reset their failure counts only if passive.healthy.successes is above 0.",
	"healthchecks.passive.healthy.successes":       "Above 0, here or under active, a successful response resets the passive failure counts. An unhealthy target gets no new requests, so they cannot bring it back.",
	"healthchecks.*.healthy.http_statuses":         "Statuses that count as a success. One that is in neither list changes no count.",
	"healthchecks.*.unhealthy":                     "Criteria for marking a target unhealthy.",
	"healthchecks.active.unhealthy.tcp_failures":   "Probes with a refused or broken connection after which a target gets no requests. 0 ignores them.",
	"healthchecks.passive.unhealthy.tcp_failures":  "Refused or broken connections after which a target gets no requests, until active probes or an operator bring it back. 0 disables this rule.",
	"healthchecks.active.unhealthy.timeouts":       "Probe timeouts after which a target gets no requests. 0 ignores them.",
	"healthchecks.passive.unhealthy.timeouts":      "Timeouts and 504 responses after which a target gets no requests, until active probes or an operator bring it back. 0 disables this rule.",
	"healthchecks.active.unhealthy.http_failures":  "Probes with one of http_statuses after which a target gets no requests. Failed connections and timeouts do not count, and 0 disables this rule.",
	"healthchecks.passive.unhealthy.http_failures": "Responses with one of http_statuses after which a target gets no requests, until active probes or an operator bring it back. 0 disables this rule.",
	"healthchecks.*.unhealthy.http_statuses":       "Statuses that count toward http_failures. Others do not, even 5xx.",
}

var vaultsDescriptions = schema.Descriptions{
	"prefix":      "Name used in references: {vault://PREFIX/SECRET}.",
	"name":        "Vault backend, such as env or hcv.",
	"description": "Free-form description.",
	"config":      "Options of the backend.",
}

var workspacesDescriptions = schema.Descriptions{
	"name":    "Unique name, used as the Admin API path prefix.",
	"comment": "Free-form comment.",
	"meta":    "Display options.",
	"config":  "Options stored for API clients.",
}
