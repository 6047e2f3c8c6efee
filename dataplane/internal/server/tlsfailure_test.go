package server_test

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"github.com/sluice-gateway/sluice/dataplane/internal/server"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestTLSFailuresAreCounted(t *testing.T) {
	var failures atomic.Int64
	count := func(serverName string) {
		if serverName != "other.example" {
			t.Errorf("a failure has the server name %q, want other.example", serverName)
		}
		failures.Add(1)
	}
	s := startServer(t, "127.0.0.1:0 ssl http2, 127.0.0.1:0 quic", func(o *server.Options) { o.OnTLSFailure = count })
	tcp, udp := s.Addrs()[0].String(), s.Addrs()[1].String()
	lenient := func(protocols ...string) *tls.Config {
		return &tls.Config{InsecureSkipVerify: true, ServerName: "other.example", NextProtos: protocols}
	}

	// Neither a TCP health check nor a connection with a request is a failure.
	if c, err := new(net.Dialer).DialContext(t.Context(), "tcp", tcp); err != nil || c.Close() != nil {
		t.Fatal(err)
	}
	for _, h2 := range []bool{false, true} {
		c := newClient(t, h2)
		get(t, c, "GET", "https://"+tcp+"/", nil)
		c.CloseIdleConnections()
	}
	h3 := &http3.Transport{TLSClientConfig: lenient()}
	get(t, &http.Client{Transport: h3, Timeout: testkit.Timeout}, "GET", "https://"+udp+"/", nil)
	_ = h3.Close()

	strict := &tls.Config{ServerName: "other.example", NextProtos: []string{"h3", "h2"}, MinVersion: tls.VersionTLS12}
	for _, config := range []*tls.Config{strict, lenient("http/1.1"), lenient("h2")} { // curl checks the name after the handshake
		if c, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", tcp); err == nil {
			_ = c.Close()
		}
	}
	if _, err := quic.DialAddr(t.Context(), udp, strict, nil); err == nil {
		t.Fatal("the certificate was accepted")
	}
	const want = 4
	testkit.WaitFor(t, "the failures to be counted", func() bool { return failures.Load() >= want })
	if got := failures.Load(); got != want {
		t.Errorf("got %d failures, want %d", got, want)
	}
}
