// Package tcplog implements the tcp-log plugin, which writes request logs, one per line, over a
// persistent TCP or TLS connection. The server's certificate is verified only with ssl_verify. Entries
// wait in a bounded queue while the server is down.
package tcplog

import (
	"net"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the tcp-log plugin.
var Plugin = &pdk.Plugin{
	Name:     "tcp-log",
	Priority: 7,
	Role:     pdk.RoleOptional,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Offline:  pdk.Offline{Skip: true},
	Traits:   trait.Plugin{Cloneable: true, SendsSecrets: trait.Nowhere, SecretAccess: trait.Logs},
}

var pluginSchema = &schema.Schema{
	Name: "tcp-log",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(
			schema.Host().Named("host").AsRequired().Described("Host name or address of the server."),
			schema.Port().Named("port").AsRequired().Described("Port of the server."),
			schema.Field{Name: "timeout", Type: schema.Number, Default: 10000}.Described("Connect and write timeout, in milliseconds."),
			schema.Field{Name: "keepalive", Type: schema.Number, Default: 60000}.Described("Idle connection timeout, in milliseconds."),
			schema.Field{Name: "tls", Type: schema.Boolean, Default: false, Required: true}.Described("Connect with TLS."),
			schema.Field{Name: "tls_sni", Type: schema.String}.Described("SNI to send. Defaults to host."),
			schema.CustomFieldsByLua(),
			schema.SSLVerify(),
			schema.Queue().AsOptional().AsUnsupported().AsExtra(),
		).With(schema.Public, "tls_sni"),
	},
}

type config struct {
	Host              string            `json:"host"`
	Port              int               `json:"port"`
	Timeout           float64           `json:"timeout"`
	Keepalive         float64           `json:"keepalive"`
	TLS               bool              `json:"tls"`
	TLSSNI            string            `json:"tls_sni"`
	SSLVerify         bool              `json:"ssl_verify"`
	CustomFieldsByLua map[string]string `json:"custom_fields_by_lua"`
}

// maxBatchSize is the maximum number of lines in one write.
const maxBatchSize = 100

type plugin struct {
	feed   *sink.Feed
	custom func(x *pdk.Exchange)
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	custom, err := kit.CustomFields(env, "tcp-log", c.CustomFieldsByLua)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}

	c.CustomFieldsByLua = nil
	key, err := pdk.SharedKey(c)
	if err != nil {
		return pdk.Phases{}, err
	}

	p := &plugin{custom: custom}
	p.feed, _ = env.Shared(key, func() any {
		retrying := queue.Options{Config: sink.RetryingQueueConfig(maxBatchSize), Logger: env.Logger()}
		return sink.NewStreamFeed(retrying, sink.StreamOptions{
			Address:      net.JoinHostPort(c.Host, strconv.Itoa(c.Port)),
			TLS:          c.TLS,
			ServerName:   c.TLSSNI,
			Verification: tlsclient.Verification{Skip: !c.SSLVerify, Field: "ssl_verify", NameField: "tls_sni"},
			TrustedRoots: env.TrustedRoots(),
			Timeout:      time.Duration(c.Timeout * float64(time.Millisecond)),
			Idle:         time.Duration(c.Keepalive * float64(time.Millisecond)),
		})
	}).(*sink.Feed)
	return pdk.Phases{Log: p.log}, nil
}

func (p *plugin) log(x *pdk.Exchange) {
	if p.custom != nil {
		p.custom(x)
	}
	e := queue.NewEntry()
	e.B = append(record.Append(e.B, x), '\n')
	p.feed.Put(e)
}
