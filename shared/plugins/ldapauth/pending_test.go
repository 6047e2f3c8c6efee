package ldapauth_test

import (
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth/ldaptest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestRequestsWaitForOneBind(t *testing.T) {
	testkit.Integration(t)
	const requests = 900
	directory := ldaptest.Start(t)
	login := pdktest.Request{Header: [][2]string{{"Authorization", authorizationHeader("ldap", ldaptest.User, ldaptest.Password)}}}

	for plugin, config := range map[*pdk.Plugin]string{ldapauth.Plugin: ``, ldapauth.Advanced: `"consumer_optional":true`} {
		var started, finished sync.WaitGroup
		var connections, refused atomic.Int32
		started.Add(requests)
		port := startFakeServer(t, func(client net.Conn) {
			connections.Add(1)
			started.Wait()
			server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", directory.Port))
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(client, server) }()
			_, _ = io.Copy(server, client)
			_ = server.Close()
		})

		p := pdktest.Build(t, pdktest.Options{Plugin: plugin, Config: configFor(port, config)})
		for range requests {
			finished.Go(func() {
				started.Done()
				if p.Do(login).Status != 200 {
					refused.Add(1)
				}
			})
		}

		finished.Wait()
		if refused.Load() != 0 || connections.Load() != 1 {
			t.Errorf("%s: got %d refusals and %d connections, want 0 and 1", plugin.Name, refused.Load(), connections.Load())
		}
	}
}
