// Package pluginfields declares the fields that several plugins share: Redis connections, log queues and
// trace propagation. Package schema re-exports them.
package pluginfields

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema/fielddef"
)

// Redis is the field "redis" of Kong's open-source plugins, plus the Sentinel and Cluster
// fields of RedisEnterprise.
func Redis() fielddef.Field {
	fields := RedisServer()
	for _, f := range redisTopologyFields(fielddef.OneOf("master", "any")) {
		f.LenMin = new(1)
		fields = append(fields, f.AsExtra())
	}
	return redisRecord(fields)
}

// RedisServer returns the fields that describe a single Redis server.
func RedisServer() []fielddef.Field {
	return []fielddef.Field{
		fielddef.Host().Named("host").Described("Host name or IP address of the server."),
		fielddef.Port().Named("port").Defaults(6379).Described("Port of the server."),
		fielddef.Timeout().Named("timeout").Defaults(2000).Described("Timeout of a command, in milliseconds."),
		{Name: "username", Type: fielddef.String, Visibility: fielddef.Public, Referenceable: true, Description: "ACL user name."},
		{Name: "password", Type: fielddef.String, LenMin: new(0), Referenceable: true, Encrypted: true, Description: "Password."},
		{Name: "database", Type: fielddef.Integer, Default: 0, Description: "Database number."},
		{Name: "ssl", Type: fielddef.Boolean, Default: false, NotRequired: true, Description: "Connect with TLS."},
		{
			Name:          "ssl_verify",
			Type:          fielddef.Boolean,
			Default:       true,
			NullIsDefault: true,
			NotRequired:   true,
			Description:   "Verify the server's certificate against lua_ssl_trusted_certificate.",
		},
		fielddef.SNI().Named("server_name").AsOptional().Described("Name for SNI and certificate verification. Defaults to each server's own host."),
		redisCloudAuth().AsExtra(),
	}
}

// RedisEnterprise is the field "redis" of Kong's Enterprise plugins. more are additional fields of one
// plugin.
func RedisEnterprise(more ...fielddef.Field) fielddef.Field {
	var server []fielddef.Field
	for _, f := range RedisServer() {
		switch f.Name {
		case "timeout":
			continue
		case "host":
			f = f.Defaults("127.0.0.1").AsReferenceable()
		case "server_name":
			f = f.AsReferenceable()
		}
		f.Extra = false
		server = append(server, f)
	}

	f := redisRecord(slices.Concat(server, redisTopologyFields(fielddef.OneOf("master", "slave", "any").Except("slave")), []fielddef.Field{
		fielddef.Timeout().Named("connect_timeout").Defaults(2000).Described("Timeout for connecting, in milliseconds."),
		fielddef.Timeout().Named("send_timeout").Defaults(2000).Described("Timeout for sending a command, in milliseconds."),
		fielddef.Timeout().Named("read_timeout").Defaults(2000).Described("Timeout for reading a reply, in milliseconds."),
		{
			Name:        "keepalive_pool_size",
			Type:        fielddef.Integer,
			Default:     256,
			Between:     []float64{1, math.MaxInt32 - 1},
			Description: "Maximum number of connections to each server.",
		},
		{
			Name:        "keepalive_backlog",
			Type:        fielddef.Integer,
			Between:     []float64{0, math.MaxInt32 - 1},
			Description: "Maximum number of commands that wait for a free connection. Unlimited when unset.",
		},
		{Name: "cluster_max_redirections", Type: fielddef.Integer, Default: 5, Description: "Maximum number of Cluster redirections that a command follows."},
		{
			Name:        "connection_is_proxied",
			Type:        fielddef.Boolean,
			Default:     false,
			Description: "host is a Redis proxy: scripts are sent whole and related keys share a hash tag.",
		},
	}, more))

	f.Shorthands = []fielddef.Shorthand{
		// A config exported from Kong sets timeout to the value of connect_timeout. On import, it must
		// not overwrite send_timeout and read_timeout.
		{Field: fielddef.Timeout().Named("timeout"), Deprecation: &fielddef.Deprecation{ReplacedWith: []fielddef.Replacement{
			{Path: []string{"connect_timeout"}}, {Path: []string{"send_timeout"}}, {Path: []string{"read_timeout"}},
		}}, Expand: func(v any) (fielddef.Object, error) {
			if v == nil {
				return fielddef.Object{}, nil
			}
			return fielddef.Object{"connect_timeout": v, "send_timeout": v, "read_timeout": v}, nil
		}, Translate: func(redis fielddef.Object) any { return redis["connect_timeout"] }},
		redisAddresses("cluster", "ip"),
		redisAddresses("sentinel", "host"),
	}
	return f
}

func redisRecord(fields []fielddef.Field) fielddef.Field {
	f := fielddef.RecordOf(fields...).Named("redis").AsRequired().Described("Redis connection.")
	f.Check = checkRedis
	f.CheckName = "redis_deployment"
	f.Hints = redisHints()
	return f
}

func redisHints() *fielddef.Hints {
	const provider = "cloud_authentication.auth_provider"
	return &fielddef.Hints{
		First: []string{"host", "port", "username", "password", "database", "ssl", "ssl_verify", "server_name"},
		Groups: []fielddef.FieldGroup{
			{Title: "Sentinel", Fields: []string{"sentinel_*"}},
			{Title: "Cluster", Fields: []string{"cluster_*"}},
		},
		Conditions: []fielddef.FieldCondition{
			{Fields: []string{"ssl_verify", "server_name"}, If: "ssl"},
			{Fields: []string{"cloud_authentication.aws_*"}, If: provider, Is: []string{"aws"}},
			{Fields: []string{"cloud_authentication.azure_*"}, If: provider, Is: []string{"azure"}},
			{Fields: []string{"cloud_authentication.gcp_*"}, If: provider, Is: []string{"gcp"}},
		},
		Rules: []fielddef.Rule{
			fielddef.Ignored("host port").If("cluster_nodes sentinel_nodes"),
			fielddef.Ignored("sentinel_username sentinel_password").Unless("sentinel_nodes"),
		},
		OtherDefaults: map[string][]any{"ssl_verify": {false}, "keepalive_pool_size": {30}, "prefix": {"sessions"}},
	}
}

func redisTopologyFields(role fielddef.Field) []fielddef.Field {
	nodes := func(host string) fielddef.Field {
		f := fielddef.ArrayOf(fielddef.RecordOf(
			fielddef.Host().Named(host).AsRequired().Defaults("127.0.0.1").Described("Host name or IP address of the node."),
			fielddef.Port().Named("port").Defaults(6379).Described("Port of the node."),
		))
		f.LenMin = new(1)
		return f
	}
	return []fielddef.Field{
		nodes("ip").Named("cluster_nodes").Described("Seed nodes of a Redis Cluster. Replaces host and port."),
		nodes("host").Named("sentinel_nodes").Described("Redis Sentinels. Replaces host and port."),
		{Name: "sentinel_master", Type: fielddef.String, Visibility: fielddef.Public, Description: "Name of the master that the Sentinels monitor."},
		role.Named("sentinel_role").Described("Role of the server to use. Both master and any select the master, because plugins write."),
		{Name: "sentinel_username", Type: fielddef.String, Visibility: fielddef.Public, Referenceable: true, Description: "ACL user name for the Sentinels."},
		{Name: "sentinel_password", Type: fielddef.String, Referenceable: true, Encrypted: true, Description: "Password for the Sentinels."},
	}
}

// redisAddresses returns the shorthand cluster_addresses or sentinel_addresses, the older way to list
// nodes as host:port strings.
func redisAddresses(kind, hostField string) fielddef.Shorthand {
	s := fielddef.Shorthand{
		Field:       fielddef.ArrayOf(fielddef.Field{Type: fielddef.String}).Named(kind + "_addresses"),
		Deprecation: &fielddef.Deprecation{ReplacedWith: []fielddef.Replacement{{Path: []string{kind + "_nodes"}}}},
	}

	s.Translate = func(redis fielddef.Object) any {
		nodes, set := redis[kind+"_nodes"].([]any)
		if !set {
			return nil
		}
		addresses := make([]any, len(nodes))
		for i, v := range nodes {
			node, _ := v.(fielddef.Object)
			host := strings.Trim(fmt.Sprint(node[hostField]), "[]")
			addresses[i] = net.JoinHostPort(host, fmt.Sprint(cmp.Or[any](node["port"], 6379)))
		}
		return addresses
	}

	s.Expand = func(v any) (fielddef.Object, error) {
		addresses, _ := v.([]any)
		if texts, ok := v.([]string); ok {
			for _, text := range texts {
				addresses = append(addresses, text)
			}
		}
		if len(addresses) == 0 {
			return fielddef.Object{}, nil
		}

		nodes := make([]any, len(addresses))
		for i, address := range addresses {
			host, port, _ := net.SplitHostPort(fmt.Sprint(address)) // on error the port is empty, and ParseInt fails
			number, err := strconv.ParseInt(port, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("expected host:port, got %q", address)
			}
			nodes[i] = fielddef.Object{hostField: host, "port": number}
		}
		return fielddef.Object{kind + "_nodes": nodes}, nil
	}

	return s
}

func redisCloudAuth() fielddef.Field {
	text := func(name, description string) fielddef.Field {
		return fielddef.Field{Name: name, Type: fielddef.String, Referenceable: true, Description: description}
	}
	f := fielddef.RecordOf(
		fielddef.OneOf("aws", "azure", "gcp").Except("oauth").Named("auth_provider").AsReferenceable().Reaching(fielddef.ReachEnvironment).
			Described("Cloud whose short-lived tokens replace the password."),
		text("aws_cache_name", "Name of the ElastiCache cache or replication group."),
		text("aws_region", "Region of the cache. Defaults to AWS_REGION."),
		fielddef.Field{Name: "aws_is_serverless", Type: fielddef.Boolean, Default: true, Description: "The cache is an ElastiCache Serverless cache."},
		text("aws_access_key_id", "Access key ID. Defaults to the node's credentials.").AsEncrypted(),
		text("aws_secret_access_key", "Secret access key.").AsEncrypted(),
		text("aws_assume_role_arn", "IAM role to assume.").AsEncrypted(),
		text("aws_role_session_name", "Session name for the assumed role.").AsEncrypted(),
		text("gcp_service_account_json", "Service account key. Defaults to the node's service account.").AsEncrypted(),
		text("azure_client_id", "Client ID of the service principal.").AsEncrypted(),
		text("azure_client_secret", "Client secret of the service principal.").AsEncrypted(),
		text("azure_tenant_id", "Tenant of the service principal.").AsEncrypted(),
		fielddef.RecordOf().Named("oauth").AsUnsupported().OnlyWhen("auth_provider", "oauth").AsExtra(),
	).With(fielddef.Public, "aws_cache_name aws_region").Named("cloud_authentication").Described("IAM authentication for a managed Redis.")

	f.Check = checkRedisCloud
	f.CheckName = "redis_cloud"
	return f
}

func checkRedisCloud(v any) error {
	o, _ := v.(fielddef.Object)
	hasAzurePrincipal := o["azure_client_id"] != nil && o["azure_client_secret"] != nil && o["azure_tenant_id"] != nil
	switch provider := o["auth_provider"]; {
	case provider == "aws" && o["aws_cache_name"] == nil:
		return errors.New("aws_cache_name is required when auth_provider is aws")
	case (o["aws_access_key_id"] == nil) != (o["aws_secret_access_key"] == nil):
		return errors.New("aws_access_key_id and aws_secret_access_key must be set together")
	case provider == "azure" && !hasAzurePrincipal:
		return errors.New("azure_client_id, azure_client_secret and azure_tenant_id are required: managed identities are " + fielddef.MsgUnsupported)
	}
	return nil
}

// RedisChecks are the checks of a plugin whose field config.policy may be redis.
func RedisChecks() []fielddef.EntityCheck {
	list := make([]fielddef.EntityCheck, 0, 3)
	for _, name := range []string{"host", "port", "timeout"} {
		list = append(list, fielddef.EntityCheck{Conditional: &fielddef.Conditional{
			If:        "config.policy",
			IfMatch:   fielddef.Field{Eq: fielddef.Must("redis")},
			Then:      "config.redis." + name,
			ThenMatch: fielddef.Field{Required: true},
			Unless:    []string{"config.redis.cluster_nodes", "config.redis.sentinel_nodes"},
		}})
	}
	return list
}

// checkRedis requires exactly one complete topology: single server, Sentinel or Cluster.
func checkRedis(v any) error {
	o, _ := v.(fielddef.Object)
	sentinels := o["sentinel_nodes"] != nil
	cluster := o["cluster_nodes"] != nil
	master := o["sentinel_master"] != nil
	switch {
	case sentinels && cluster:
		return errors.New("sentinel_nodes and cluster_nodes cannot both be set")
	case sentinels != master:
		return errors.New("sentinel_nodes and sentinel_master must be set together")
	case cluster && o["database"] != nil && o["database"] != int64(0):
		return errors.New("a Redis Cluster has database 0 only")
	case o["connection_is_proxied"] == true && (sentinels || cluster):
		return errors.New("connection_is_proxied cannot be used with sentinel_nodes or cluster_nodes")
	}
	return nil
}

// RedisShorthands returns the deprecated flat fields, such as redis_host, for the Shorthands of a
// PluginConfig.
func RedisShorthands() []fielddef.Shorthand {
	moved := func(old, replacement string, f fielddef.Field) fielddef.Shorthand {
		f.Name = old
		f.Deprecation = &fielddef.Deprecation{
			Message:          "config." + old + " is deprecated, please use config.redis." + replacement + " instead",
			RemovalInVersion: "4.0",
			ReplacedWith:     []fielddef.Replacement{{Path: []string{"redis", replacement}}},
		}
		return fielddef.Shorthand{Field: f}
	}

	return []fielddef.Shorthand{
		moved("redis_host", "host", fielddef.Field{Type: fielddef.String}),
		moved("redis_port", "port", fielddef.Field{Type: fielddef.Integer}),
		moved("redis_password", "password", fielddef.Field{Type: fielddef.String, LenMin: new(0)}),
		moved("redis_username", "username", fielddef.Field{Type: fielddef.String}),
		moved("redis_ssl", "ssl", fielddef.Field{Type: fielddef.Boolean}),
		moved("redis_ssl_verify", "ssl_verify", fielddef.Field{Type: fielddef.Boolean}),
		moved("redis_server_name", "server_name", fielddef.Field{Type: fielddef.String}),
		moved("redis_timeout", "timeout", fielddef.Field{Type: fielddef.Integer}),
		moved("redis_database", "database", fielddef.Field{Type: fielddef.Integer}),
	}
}
