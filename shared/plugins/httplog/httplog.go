// Package httplog implements the http-log plugin, which sends request logs to an HTTP server, as a JSON
// array if the queue batches them. A status below 300 means success. Network errors and retryable
// statuses are retried as the queue config allows. The server's certificate is verified only with
// ssl_verify.
package httplog

import (
	"encoding/base64"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// Plugin is the http-log plugin.
var Plugin = &pdk.Plugin{
	Name:     "http-log",
	Priority: 12,
	Role:     pdk.RoleOptional,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Offline:  pdk.Offline{Skip: true},
	Traits:   trait.Plugin{Cloneable: true, SendsSecrets: trait.Nowhere, SecretAccess: trait.Logs},
}

type config struct {
	HTTPEndpoint      string            `json:"http_endpoint"`
	Method            string            `json:"method"`
	ContentType       string            `json:"content_type"`
	Timeout           float64           `json:"timeout"`
	Keepalive         float64           `json:"keepalive"`
	Headers           map[string]string `json:"headers"`
	Queue             queue.Config      `json:"queue"`
	CustomFieldsByLua map[string]string `json:"custom_fields_by_lua"`
	SSLVerify         bool              `json:"ssl_verify"`
	ClientCertificate *entity.Ref       `json:"client_certificate"`
	queue.Legacy
}

type plugin struct {
	feed        *sink.Feed
	custom      func(x *pdk.Exchange)
	certificate *clientCertificate // nil without client_certificate
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	custom, err := kit.CustomFields(env, "http-log", c.CustomFieldsByLua)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}

	c.Queue = c.Apply(c.Queue)
	// Configs with the same delivery settings share a queue.
	c.CustomFieldsByLua = nil

	key, err := pdk.SharedKey(c)
	if err != nil {
		return pdk.Phases{}, err
	}

	p := &plugin{custom: custom}
	if c.ClientCertificate != nil {
		key += env.PluginID() // do not share mTLS connections with other plugins, which may be in another workspace
		p.certificate, _ = env.Shared("certificate "+key, func() any { return &clientCertificate{id: c.ClientCertificate.ID} }).(*clientCertificate)
	}
	p.feed, _ = env.Shared(key, func() any { return newFeed(env, &c, p.certificate) }).(*sink.Feed)
	return pdk.Phases{Log: p.log}, nil
}

func newFeed(env pdk.Env, c *config, certificate *clientCertificate) *sink.Feed {
	endpoint, user := splitUserInfo(c.HTTPEndpoint)
	header := http.Header{}
	for name, value := range c.Headers {
		header.Set(name, value)
	}

	if user != "" {
		header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user)))
	}

	header.Set("Content-Type", c.ContentType)
	if header.Get("User-Agent") == "" {
		header.Set("User-Agent", "sluice/"+version.Sluice())
	}

	timeout := time.Duration(c.Timeout * float64(time.Millisecond))
	options := sink.HTTPOptions{
		URL:          endpoint,
		Method:       c.Method,
		Header:       header,
		Connect:      timeout,
		Send:         timeout,
		Read:         timeout,
		Idle:         time.Duration(c.Keepalive * float64(time.Millisecond)),
		Verification: tlsclient.ByField("ssl_verify", c.SSLVerify),
		TrustedRoots: env.TrustedRoots(),
	}

	if certificate != nil {
		options.ClientCertificate = certificate.get
	}

	output := sink.NewHTTP(options)
	send := sink.Joined("[", ",", "]", output.Send)
	if c.Queue.MaxBatchSize <= 1 {
		send = sink.Joined("", ",", "", output.Send)
	}
	return sink.NewFeed(queue.Options{Config: c.Queue, Send: send, Concurrent: true, Logger: env.Logger()}, output)
}

func (p *plugin) log(x *pdk.Exchange) {
	if p.custom != nil {
		p.custom(x)
	}
	if p.certificate != nil {
		p.certificate.update(x.View)
	}
	e := queue.NewEntry()
	e.B = record.Append(e.B, x)
	p.feed.Put(e)
}
