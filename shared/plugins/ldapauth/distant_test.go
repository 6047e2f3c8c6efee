package ldapauth_test

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestImpatientClientsKeepTheConnection(t *testing.T) {
	testkit.Integration(t)
	port, accepted := testkit.DistantPort(t, ldaptest.Start(t).Port)
	p := pdktest.Build(t, pdktest.Options{Plugin: ldapauth.Plugin, Config: configFor(port, `"cache_ttl":0`)})
	request := pdktest.Request{Header: [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, ldaptest.Password)}}}

	for range 3 {
		x := p.NewExchange(request)
		_, cancel := x.Host().CallContext()
		time.AfterFunc(testkit.RoundTripTime/2, func() { cancel(pdk.ErrClientGone) })
		_ = p.Phases.Access(x)
	}
	if r := p.Do(request); r.Status != 200 || accepted.Load() != 1 {
		t.Errorf("status %d after %d connections, want 200 after 1", r.Status, accepted.Load())
	}
}
