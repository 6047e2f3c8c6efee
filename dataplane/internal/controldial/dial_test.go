package controldial_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-gateway/sluice/dataplane/internal/controldial"
	"github.com/sluice-gateway/sluice/shared/tlsutil"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestDial(t *testing.T) {
	cert, key, err := tlsutil.Generate(tlsutil.Name, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	id, err := tlsutil.Load(tlsutil.Shared, cert, key, nil)
	if err != nil {
		t.Fatal(err)
	}
	serve := func(h *health.Server) string {
		l, server := listen(t), grpc.NewServer(grpc.Creds(credentials.NewTLS(id.Server())))
		if h != nil {
			healthpb.RegisterHealthServer(server, h)
		}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)
		return l.Addr().String()
	}
	down := health.NewServer()
	down.Shutdown()
	a, b, old, degraded := serve(health.NewServer()), serve(health.NewServer()), serve(nil), serve(down)
	frozen, closed := listen(t).Addr().String(), listen(t)
	dead := closed.Addr().String()
	_ = closed.Close()
	_, port, _ := net.SplitHostPort(a)
	lookup := func(ctx context.Context, host string) ([]string, error) {
		switch host {
		case "several.test":
			return []string{"127.0.0.2", "127.0.0.1", "127.0.0.3"}, nil
		case "slow.test":
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return []string{host}, nil
	}
	for _, test := range []struct{ name, addresses, avoid, want string }{
		{"list order", a + ", " + b, "", a},
		{"the failed one is last", a + "," + b, a, b},
		{"the failed one is still tried", a + "," + dead, a, a},
		{"dead and frozen", dead + "," + frozen + "," + b, "", b},
		{"not serving", degraded + "," + b, "", b},
		{"none is serving", degraded + "," + frozen, "", degraded},
		{"no health service", old + "," + a, "", old},
		{"a name with several addresses", "several.test:" + port, "", a},
		{"a lookup that hangs", "slow.test:1," + b, "", b},
	} {
		t.Run(test.name, func(t *testing.T) {
			conn, err := controldial.Dial(t.Context(), controldial.Options{Addresses: test.addresses, Avoid: test.avoid, TLS: id.Client, LookupHost: lookup})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			if conn.Address != test.want || !conn.HasAlternatives {
				t.Errorf("got %s, alternatives %v; want %s", conn.Address, conn.HasAlternatives, test.want)
			}
		})
	}
	if _, err := controldial.Dial(t.Context(), controldial.Options{Addresses: dead + "," + dead, TLS: id.Client}); err == nil || !strings.Contains(err.Error(), dead) {
		t.Errorf("all dead: got %v, want an error that names %s", err, dead)
	}
}
