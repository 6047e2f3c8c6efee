package plan_test

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A service is held back until the key of its client certificate resolves.
func TestClientKeySecret(t *testing.T) {
	s := &fakeSecrets{values: map[string]string{}}
	b, _ := newSecretBuilder(t, s)
	cert, key, err := clustertls.Generate("client", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	const refKey = "{vault://env/client-key}"
	if _, err := b.Apply(t.Context(), config.Update{Full: true, Changes: []config.Change{
		put("certificates", "c", object{"cert": string(cert), "key": refKey}),
		put("services", "s", object{"host": "h", "protocol": "https", "client_certificate": ref("c")}),
		put("routes", "r", object{"paths": []string{"/"}, "service": ref("s"), "protocols": []string{"http", "https"}}),
	}}); err != nil {
		t.Fatal(err)
	}

	tlsOf := func() *plan.UpstreamTLS {
		var m router.Match
		r, ok := b.Current().Match(nil, &router.Request{Request: expression.Request{Method: "GET", Path: "/", Header: &pdk.Header{}}}, &m)
		if !ok {
			t.Fatal("no route")
		}
		return r.Service.TLS
	}

	if tlsOf() != nil {
		t.Error("the service can be called without its client certificate")
	}

	s.mu.Lock()
	s.values[refKey] = string(key)
	s.mu.Unlock()
	if err := b.Refresh(t.Context(), map[string]bool{refKey: true}); err != nil {
		t.Fatal(err)
	}
	if held, _ := b.HeldBack(); held.Total != 0 || tlsOf() == nil {
		t.Errorf("with the key, held back: %+v", held)
	}
}
