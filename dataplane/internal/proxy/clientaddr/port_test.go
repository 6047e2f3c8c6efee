package clientaddr_test

import (
	"net/netip"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestPublicPortOfAListenerWinsOverHost(t *testing.T) {
	for _, c := range []struct {
		host, proto string
		want        int
	}{
		{"a.test", "http", 8080},
		{"a.test:30080", "http", 8080},
		{"a.test", "https", 0}, // a proxy in front has terminated TLS
		{"a.test:9443", "https", 9443},
	} {
		q := &pdk.Request{Host: c.host, Scheme: "http", ForwardedProto: c.proto, Port: 8080, ForwardedPort: 8080}
		q.Local = netip.MustParseAddrPort("127.0.0.1:8080")
		if got := clientaddr.CalledPort(q, 8080); got != c.want {
			t.Errorf("CalledPort(%s://%s) = %d, want %d", c.proto, c.host, got, c.want)
		}
	}
}
