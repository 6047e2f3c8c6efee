package e2e

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func TestTCPAndUDPListeners(t *testing.T) {
	t.Parallel()
	s := newListenerSetup(t)
	echo, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = echo.Close() }()
	go func() {
		b := make([]byte, 64)
		for n, from, err := echo.ReadFrom(b); err == nil; n, from, err = echo.ReadFrom(b) {
			_, _ = echo.WriteTo(b[:n], from)
		}
	}()

	address := process.FreeAddress()
	upstreams := map[string]net.Addr{"tcp": s.upstream.Listener.Addr(), "udp": echo.LocalAddr()}
	for _, protocol := range []string{"udp", "tcp", "udp"} { // one port changes its protocol
		s.write("PUT", "/services/"+protocol, object{"url": protocol + "://" + upstreams[protocol].String()})
		s.write("PUT", "/services/"+protocol+"/routes/"+protocol, object{
			"protocols":  []string{protocol},
			"expression": `net.protocol == "` + protocol + `"`,
			"listeners":  []string{"plain"},
		})
		s.write("PUT", "/listeners/plain", object{"protocol": protocol, "port": netip.MustParseAddrPort(address).Port()})

		conn, err := net.Dial(protocol, address)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(waitTimeout))
		_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
		got := make([]byte, 12)
		_, err = conn.Read(got)
		_ = conn.Close()
		if want := map[string]string{"tcp": "HTTP/1.0 200", "udp": "GET / HTTP/1"}[protocol]; string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", protocol, got, err, want)
		}
	}
}
