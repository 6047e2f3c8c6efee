package proxy_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Without health checks, a retry reaches the failover target, for requests and for streams.
func TestStandbyTakesOver(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	standby := newFaultyServer(t, "ok")
	for n, algorithm := range []string{
		`"algorithm":"round-robin"`, `"algorithm":"least-connections"`, `"algorithm":"latency"`,
		`"algorithm":"consistent-hashing","hash_on":"ip"`, `"algorithm":"sticky-sessions","sticky_sessions_cookie":"c"`,
	} {
		upstream := fmt.Sprintf(`"upstream":{"id":%q}`, numberedID(n+1))
		regular := newFaultyServer(t, "ok")
		g.serve(
			g.put("upstreams", n+1, `"name":"up.test",%s`, algorithm),
			g.put("targets", 1, `"target":%q,%s`, regular.address(), upstream),
			g.put("targets", 2, `"target":%q,"failover":true,%s`, standby.address(), upstream),
			g.put("services", 1, `"host":"up.test"`),
			g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("services", 2, `"host":"up.test","protocol":"tcp"`),
			g.put("routes", 2, `"protocols":["tcp"],"sources":[{"ip":"192.0.2.1"}],"service":2`),
		)

		expect := func(want *faultyServer, tries int) {
			if r := g.get("/"); r.StatusCode != http.StatusOK || r.Header.Get("X-Target") != want.address() {
				t.Errorf("%s: got %d from %q, want 200 from %s", algorithm, r.StatusCode, r.Header.Get("X-Target"), want.address())
			}

			x := &pdk.Exchange{Start: time.Now()}
			x.Request.Scheme = "tcp"
			x.Request.Peer = netip.MustParseAddrPort("192.0.2.1:9")
			g.proxy.Stream(t.Context(), x, closingStreamClient{})
			if len(x.Tries) != tries || x.Tries[tries-1].Address != want.address() || x.Tries[tries-1].Err != "" {
				t.Errorf("%s: a stream tried %+v, want %s at try %d", algorithm, x.Tries, want.address(), tries)
			}
			x.Reset()
		}

		expect(regular, 1)
		regular.kill()
		expect(standby, 2)
	}
}

// closingStreamClient ends a stream as soon as it is connected.
type closingStreamClient struct{ stubStreamClient }

func (closingStreamClient) Join(u *transport.Upgraded, _ transport.Timeouts) error { return u.Close() }
