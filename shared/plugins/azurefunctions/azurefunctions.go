// Package azurefunctions implements the azure-functions plugin, which invokes an Azure function instead
// of proxying to the upstream. The function receives the client's method, query, headers and body.
package azurefunctions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxBody is the maximum request body size in bytes.
const maxBody = 16 << 20

// Plugin is the azure-functions plugin.
var Plugin = &pdk.Plugin{
	Name:         "azure-functions",
	Priority:     749,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Stage: trait.InStage(trait.Serve)},
}

var pluginSchema = &schema.Schema{
	Name: "azure-functions",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(
			schema.Field{Name: "timeout", Type: schema.Number, Default: 600000}.
				Described("Timeout in milliseconds, applied separately to connecting, the response headers and the body."),
			schema.Field{Name: "keepalive", Type: schema.Number, Default: 60000}.Described("Idle connection timeout, in milliseconds."),
			schema.Field{Name: "https", Type: schema.Boolean, Default: true}.Described("Call the function over HTTPS."),
			schema.Field{Name: "https_verify", Type: schema.Boolean, Default: true, NullIsDefault: true}.Described("Verify the server's TLS certificate."),
			schema.Field{Name: "apikey", Type: schema.String, Referenceable: true, Encrypted: true}.
				Described("Function key, sent as x-functions-key. A client's own value is never forwarded."),
			schema.Field{Name: "clientid", Type: schema.String, Referenceable: true, Encrypted: true}.
				Described("Client ID, sent as x-functions-clientid."),
			schema.Field{Name: "appname", Type: schema.String, Required: true}.Described("Name of the function app, the first label of its host."),
			schema.Field{Name: "hostdomain", Type: schema.String, Required: true, Default: "azurewebsites.net"}.Described("Domain of the function app."),
			schema.Field{Name: "routeprefix", Type: schema.String, Default: "api"}.Described("Path prefix of the function."),
			schema.Field{Name: "functionname", Type: schema.String, Required: true}.Described("Function name, appended to routeprefix."),
		).With(schema.Public, "appname hostdomain").With(schema.PublicURL, "routeprefix functionname"),
	},
}

type config struct {
	Timeout      float64 `json:"timeout"`
	Keepalive    float64 `json:"keepalive"`
	HTTPS        bool    `json:"https"`
	HTTPSVerify  bool    `json:"https_verify"`
	APIKey       string  `json:"apikey"`
	ClientID     string  `json:"clientid"`
	AppName      string  `json:"appname"`
	HostDomain   string  `json:"hostdomain"`
	RoutePrefix  string  `json:"routeprefix"`
	FunctionName string  `json:"functionname"`
}

type plugin struct {
	config
	log    hclog.Logger
	url    *url.URL
	server *relay.Server
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, log: env.Logger()}
	var err error
	if p.url, err = c.functionURL(); err != nil {
		return pdk.Phases{}, err
	}
	if env.Validating() {
		return pdk.Phases{Serve: p.serve}, nil
	}

	key, err := pdk.SharedKey([]any{c.Timeout, c.Keepalive, c.HTTPSVerify})
	if err != nil {
		return pdk.Phases{}, err
	}

	client, _ := env.Shared(key, func() any {
		millis := func(n float64) time.Duration { return time.Duration(n * float64(time.Millisecond)) }
		return relay.New(relay.Options{
			Timeout:      millis(c.Timeout),
			Idle:         millis(c.Keepalive),
			Verification: tlsclient.ByField("https_verify", c.HTTPSVerify),
			TrustedRoots: env.TrustedRoots(),
		})
	}).(*relay.Client)
	p.server = client.Server(env, "function", p.url.Host, retry.CallerRequest)
	return pdk.Phases{Serve: p.serve}, nil
}

// functionURL returns the URL of the function. The function name may end in a query string, such as a
// key.
func (c *config) functionURL() (*url.URL, error) {
	scheme := "http"
	if c.HTTPS {
		scheme = "https"
	}

	path := "/" + strings.Trim(c.FunctionName, "/")
	if prefix := strings.Trim(c.RoutePrefix, "/"); prefix != "" {
		path = "/" + prefix + path
	}

	host := c.AppName + "." + c.HostDomain
	u, err := url.Parse(scheme + "://" + host)
	if err != nil || u.Host != host {
		return nil, schema.Violate("config.appname", "does not form a valid host with hostdomain")
	}

	// Existing percent-escapes are preserved.
	if u, err = u.Parse(strings.ReplaceAll(urlpath.Escape(path), "#", "%23")); err != nil {
		return nil, schema.Violate("config.functionname", "does not form a valid path with routeprefix")
	}
	return u, nil
}

func (p *plugin) serve(x *pdk.Exchange) error {
	body, err := x.BufferBody(maxBody)
	switch {
	case errors.Is(err, pdk.ErrBodyTooLarge):
		return x.Exit(http.StatusRequestEntityTooLarge, "Request size limit exceeded")
	case err != nil:
		return x.Fail(http.StatusBadRequest, "") // the client's connection broke
	}

	r, err := p.newRequest(x, body)
	if err != nil {
		return err
	}

	resp, err := p.server.DoFor(x, r)
	if errors.Is(err, pdk.ErrClientGone) {
		return err
	}
	if resp == nil { // any response of the function is meant for the client
		p.log.Error("failed to invoke the function", "request_id", strings.Clone(x.ID), "error", err)
		return x.WithReason(reason.OfCall(err, "")).Exit(http.StatusInternalServerError, "An unexpected error occurred")
	}
	return resp.Exit(x)
}

func (p *plugin) newRequest(x *pdk.Exchange, body []byte) (*http.Request, error) {
	target := *p.url
	if target.RawQuery != "" && x.Upstream.RawQuery != "" {
		target.RawQuery += "&"
	}

	target.RawQuery += x.Upstream.RawQuery
	// Clone all strings: after a timeout or an early response, the transport may still be sending when
	// the exchange's memory is reused.
	r, err := http.NewRequestWithContext(context.Background(), strings.Clone(x.Upstream.Method), target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}

	for _, f := range x.FilteredHeader().Fields() {
		r.Header.Add(strings.Clone(f.Name), strings.Clone(f.Value))
	}

	relay.RemoveHopByHopHeaders(r.Header)
	r.Header.Del("Expect") // the body is already buffered
	for name, value := range map[string]string{"X-Functions-Key": p.APIKey, "X-Functions-Clientid": p.ClientID} {
		r.Header.Del(name)
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return r, nil
}
