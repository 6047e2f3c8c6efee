package proxy_test

import (
	"crypto/tls"
	"encoding/json"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A certificate phase sees the selected certificate and can replace it.
func TestHandshakeCertificate(t *testing.T) {
	own := new(tls.Certificate)
	p := &pdk.Plugin{
		Name:   "own-certificate",
		Schema: &schema.Schema{Name: "own-certificate", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: func(pdk.Env, json.RawMessage) (pdk.Phases, error) {
			return pdk.Phases{Certificate: func(x *pdk.Exchange) error {
				switch {
				case x.Request.SNI == "refused.test":
					return x.Exit(403, "no")
				case x.Certificate != nil:
					t.Error("there is a certificate for a name that has none")
				case x.Request.SNI == "own.test":
					x.Certificate = own
				}
				return nil
			}}, nil
		},
	}

	g := newGateway(t, nil, p)
	hello := func(name string) *tls.ClientHelloInfo { return &tls.ClientHelloInfo{ServerName: name} }
	if c, _, err := g.proxy.Handshake(hello("own.test")); c != nil || err != nil {
		t.Errorf("without the plugin: %v, %v", c, err)
	}

	g.serve(g.change("plugins", schema.Object{"name": p.Name}))
	for name, want := range map[string]*tls.Certificate{"OWN.test": own, "other.test": nil} {
		if c, _, err := g.proxy.Handshake(hello(name)); c != want || err != nil {
			t.Errorf("%s: %v, %v", name, c, err)
		}
	}

	if _, _, err := g.proxy.Handshake(hello("refused.test")); err == nil {
		t.Error("the handshake goes on")
	}
}
