package dataplane

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/effect"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
)

// explanation is the result of "explain".
type explanation struct {
	*explain.Explanation
	// DefaultPort is this node's first port for the request's scheme, or 0 if it has none.
	DefaultPort int `json:"default_port"`
}

// runRouterCommand runs "explain", which reports how this node would route a request, or "effect", which
// reports what a change would do to its routes.
func (d *DataPlane) runRouterCommand(ctx context.Context, previews *effect.Previewer, name string, arguments json.RawMessage) (any, error) {
	switch name {
	case "explain":
		var q explain.Request
		if err := json.Unmarshal(arguments, &q); err != nil {
			return nil, fmt.Errorf("arguments of router %s: %w", name, err)
		}
		if q.Port == 0 {
			q.Port = d.defaultPort(&q)
		}
		out, err := d.proxy.Explain(&q)
		if err != nil {
			return nil, err
		}
		return explanation{Explanation: out, DefaultPort: d.defaultPort(&q)}, nil
	case "effect":
		var r effect.Request
		if err := json.Unmarshal(arguments, &r); err != nil {
			return nil, fmt.Errorf("arguments of router %s: %w", name, err)
		}
		return previews.Preview(ctx, &r)
	}

	return nil, fmt.Errorf("%w: router %s", controlclient.ErrUnknownCommand, name)
}

func (d *DataPlane) newPreviewer() *effect.Previewer {
	o := effect.Options{Plans: d.plans, Proxy: d.proxy, DefaultPort: d.defaultPort, Hostname: d.hostname}
	for _, l := range slices.Concat(d.s.Listeners("proxy_listen"), d.s.Listeners("stream_listen")) {
		o.Listen = append(o.Listen, l.Address)
	}
	return effect.New(o)
}

// defaultPort returns the first port of proxy_listen or stream_listen that accepts the scheme of q, or 0.
func (d *DataPlane) defaultPort(q *explain.Request) int {
	setting := "proxy_listen"
	secure := q.Scheme == "https"
	if q.IsStream() {
		setting = "stream_listen"
		secure = q.Scheme == "tls"
	}
	for _, l := range d.s.Listeners(setting) {
		sameTransport := (l.Network == "udp") == (q.Scheme == "udp")
		if l.Network != "unix" && l.TLS == secure && sameTransport {
			return l.Port
		}
	}
	return 0
}
