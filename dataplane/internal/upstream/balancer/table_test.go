package balancer_test

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/resolver"
	"github.com/sluice-gateway/sluice/shared/resolver/resolvertest"
)

// memoryDNS is a DNS server for a synctest bubble.
type memoryDNS struct {
	*resolvertest.Server
	exhausted atomic.Bool // the node has no descriptor left for a query
}

// newBalancerWithDNS returns a balancer, and the server that gives it the records.
func newBalancerWithDNS(t *testing.T, records ...string) (*balancer.Balancer, *memoryDNS) {
	t.Helper()
	server := &memoryDNS{Server: resolvertest.NewInMemory(t, records...)}
	r, err := resolver.New(resolver.Options{
		Servers:    []string{server.Address},
		ResolvConf: filepath.Join(t.TempDir(), "none"),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if server.exhausted.Load() {
				return nil, syscall.EMFILE
			}
			return resolvertest.Dialer(server.Server)(ctx, network, address)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	b := balancer.New(balancer.Options{Resolver: r})
	t.Cleanup(b.Close)
	return b, server
}

func TestLackOfDescriptorsIsNotADNSError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, server := newBalancerWithDNS(t)
		u := newFixture(b, &entity.Upstream{}, []*entity.Target{namedTarget("a.test:80", 1)})
		for i, step := range []struct {
			exhausted bool
			records   []string
			err       error
			health    string
		}{
			{false, nil, balancer.ErrNoPeer, balancer.DNSError},
			{true, nil, syscall.EMFILE, balancer.ChecksOff},
			{false, nil, balancer.ErrNoPeer, balancer.DNSError},
			{false, []string{"a.test. 10 A 10.0.0.1"}, nil, balancer.ChecksOff},
		} {
			server.exhausted.Store(step.exhausted)
			server.Say(t, step.records...)
			time.Sleep(time.Minute)
			synctest.Wait()
			if _, err := u.Pick(t.Context(), &pdk.Exchange{}, &balancer.Skip{}); !errors.Is(err, step.err) {
				t.Errorf("step %d: got error %v, want %v", i, err, step.err)
			}
			if got := healthOf(u, "a.test:80").Health; got != step.health {
				t.Errorf("step %d: got %s, want %s", i, got, step.health)
			}
		}
	})
}
