package rpc_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestHealthService(t *testing.T) {
	p := startPlane(t)
	conn, err := grpc.NewClient(p.address, grpc.WithTransportCredentials(credentials.NewTLS(p.identity.Client(""))))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for _, service := range []string{"", "sluice.config.v1.SyncService"} {
		got, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{Service: service})
		if got.GetStatus() != healthpb.HealthCheckResponse_SERVING {
			t.Errorf("%q: got %v, %v", service, got, err)
		}
	}
}

func TestFrameFloodClosesTheConnection(t *testing.T) {
	p := startPlane(t)
	good := p.connect(hello("good"))
	good.recv()

	ping := func(f *http2.Framer) error { return f.WritePing(false, [8]byte{}) }
	settings := func(f *http2.Framer) error { return f.WriteSettings() }
	data := func(f *http2.Framer) error { return f.WriteData(1, false, make([]byte, 16<<10)) }
	for name, test := range map[string]struct {
		tls   *tls.Config
		frame func(*http2.Framer) error
		bytes int
	}{
		"anonymous settings": {p.joiner("").tls(), settings, 1 << 20},
		"anonymous data":     {p.joiner("").tls(), data, 1 << 20},
		"node pings":         {p.identity.Client(""), ping, 1 << 10},
		"node data":          {p.identity.Client(""), data, 9 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			flood := bytes.NewBufferString(http2.ClientPreface)
			framer := http2.NewFramer(flood, nil)
			for err := settings(framer); flood.Len() < test.bytes; err = test.frame(framer) {
				if err != nil {
					t.Fatal(err)
				}
			}

			conn, err := tls.Dial("tcp", p.address, test.tls)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			_ = conn.SetDeadline(time.Now().Add(testkit.Timeout))

			go func() { _, _ = flood.WriteTo(conn) }()
			if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the connection stays open")
			}
		})
	}

	p.put("a")
	good.apply()
}
