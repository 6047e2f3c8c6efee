package balancer_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// withActiveChecks returns an upstream with frequent active checks of the given type.
func withActiveChecks(kind string) *entity.Upstream {
	e := &entity.Upstream{}
	e.HealthChecks.Active = entity.ActiveCheck{
		Type: kind, Timeout: 60, Concurrency: 10, HTTPPath: "/",
		Healthy:   entity.CheckHealthy{Interval: 0.02, Successes: 2, HTTPStatuses: []int{200, 302}},
		Unhealthy: entity.CheckUnhealthy{Interval: 0.02, HTTPFailures: 2, TCPFailures: 2, Timeouts: 2, HTTPStatuses: []int{429, 500, 503}},
	}
	return e
}

// waitForHealth waits until a target has the given health.
func waitForHealth(t *testing.T, u *fixture, id, want string) balancer.TargetHealth {
	t.Helper()
	var h balancer.TargetHealth
	testkit.WaitFor(t, id+" to become "+want, func() bool {
		h = healthOf(u, id)
		return h.Health == want
	})
	return h
}

// A server that refuses connections, hangs, disconnects or returns a bad status becomes unhealthy, and
// healthy again after it recovers.
func TestHTTPChecks(t *testing.T) {
	t.Parallel()
	nowhere := "http://" + testkit.RefusingAddress(t)
	for _, kind := range []string{"http", "https"} {
		var mode atomic.Value
		mode.Store("hang")
		seen := make(chan *http.Request, 1000)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case seen <- r:
			default:
			}
			switch mode.Load() {
			case "500":
				w.WriteHeader(500)
			case "hang":
				<-r.Context().Done()
			case "cut":
				panic(http.ErrAbortHandler)
			case "redirect":
				http.Redirect(w, r, nowhere, http.StatusFound)
			}
		}))

		server.Config.ErrorLog = nil
		if kind == "https" {
			server.StartTLS()
		} else {
			server.Start()
		}
		t.Cleanup(server.Close)

		e := withActiveChecks(kind)
		e.HealthChecks.Active.HTTPPath, e.HealthChecks.Active.Headers = "/up?x=1", map[string][]string{"x-probe": {"a", "b"}}
		e.HostHeader = "probe.test"
		// The timeout is short only while an extra timeout cannot change the outcome.
		impatient := *e
		impatient.HealthChecks.Active.Timeout = 0.2
		u := newFixture(newBalancer(t, balancer.Options{}), &impatient, []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)})
		id := u.targets[0].ID

		if h := waitForHealth(t, u, id, balancer.Unhealthy); h.Detail != "2 timeouts" || h.Why != "checks" {
			t.Errorf("%s, hang: because of %s, %q", kind, h.Why, h.Detail)
		}
		mode.Store("ok")
		if h := waitForHealth(t, u, id, balancer.Healthy); h.Detail != "2 successes" {
			t.Errorf("%s, after hang: because of %q", kind, h.Detail)
		}

		u.e = e
		u.setTargets(u.targets)
		r := <-seen
		if r.Host != "probe.test" || r.URL.RequestURI() != "/up?x=1" || fmt.Sprint(r.Header["X-Probe"]) != "[a b]" || r.Method != "GET" {
			t.Errorf("the check is %s %s at %s with %v", r.Method, r.URL, r.Host, r.Header)
		}
		if len(r.Header["User-Agent"])+len(r.Header["Accept-Encoding"]) > 0 {
			t.Errorf("the check has fields that nobody asked for: %v", r.Header)
		}

		for fault, why := range map[string]string{"500": "2 bad statuses, the last one 500", "cut": "2 connection failures"} {
			mode.Store(fault)
			if h := waitForHealth(t, u, id, balancer.Unhealthy); h.Detail != why || h.Why != "checks" {
				t.Errorf("%s, %s: because of %s, %q", kind, fault, h.Why, h.Detail)
			}
			mode.Store("redirect") // a healthy status; the redirect is not followed
			if h := waitForHealth(t, u, id, balancer.Healthy); h.Detail != "2 successes" {
				t.Errorf("%s, after %s: because of %q", kind, fault, h.Detail)
			}
		}

		server.Close()
		if h := waitForHealth(t, u, id, balancer.Unhealthy); h.Detail != "2 connection failures" {
			t.Errorf("%s, gone: because of %q", kind, h.Detail)
		}
	}
}

// When verification is on, certificates are verified against https_sni, or else the target's name.
func TestHTTPSVerification(t *testing.T) {
	names := make(chan string, 1000)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		names <- hello.ServerName
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()
	e := withActiveChecks("https")
	e.HealthChecks.Active.HTTPSVerifyCertificate, e.HealthChecks.Active.HTTPSSNI = true, "sni.test"
	u := newFixture(newBalancer(t, balancer.Options{}), e, []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)})
	if h := waitForHealth(t, u, u.targets[0].ID, balancer.Unhealthy); h.Detail != "2 connection failures" {
		t.Errorf("a certificate that nobody knows: %q", h.Detail)
	}
	if got := <-names; got != "sni.test" {
		t.Errorf("SNI %q", got)
	}
}

// Without https_sni, probes use the same server name as proxied requests.
func TestCheckServerName(t *testing.T) {
	for _, host := range []string{"host.test", "host.test:8443"} {
		names := make(chan string, 1000)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			names <- hello.ServerName
			return nil, nil
		}}
		server.StartTLS()
		defer server.Close()
		e := withActiveChecks("https")
		e.HostHeader = host
		newFixture(newBalancer(t, balancer.Options{}), e, []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)})
		if got := <-names; got != "host.test" {
			t.Errorf("with host_header %s: SNI %q", host, got)
		}
	}
}

// Probes present the upstream's client certificate.
func TestChecksPresentClientCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	e := withActiveChecks("https")
	e.ID = "u"
	b, list := newBalancer(t, balancer.Options{}), []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)}
	mark := []*entity.TargetMark{{Target: &entity.Ref{ID: list[0].ID}, At: 1}} // the target starts as unhealthy
	u := b.Upstream(e, list, mark, &balancer.ClientCertificate{ID: "c", Pair: server.TLS.Certificates[0]})
	waitForHealth(t, &fixture{Upstream: u}, list[0].ID, balancer.Healthy)
}

// Probes trust the node's CAs, and present the node's certificate if the upstream has none.
func TestChecksUseNodeTLSDefaults(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	e := withActiveChecks("https")
	e.ID, e.HealthChecks.Active.HTTPSVerifyCertificate = "u", true
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	b := newBalancer(t, balancer.Options{
		TrustedRoots:      func() *x509.CertPool { return roots },
		ClientCertificate: &balancer.ClientCertificate{ID: "own", Pair: server.TLS.Certificates[0]},
	})
	list := []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)}
	mark := []*entity.TargetMark{{Target: &entity.Ref{ID: list[0].ID}, At: 1}} // the target starts as unhealthy
	waitForHealth(t, &fixture{Upstream: b.Upstream(e, list, mark, nil)}, list[0].ID, balancer.Healthy)
}

func TestTCPChecks(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	e := withActiveChecks("tcp")
	e.HealthChecks.Active.Healthy.HTTPStatuses = nil // a connection has no status
	u := newFixture(newBalancer(t, balancer.Options{}), e, []*entity.Target{namedTarget(l.Addr().String(), 1)})
	u.mark(u.targets[0].ID, false)
	waitForHealth(t, u, u.targets[0].ID, balancer.Healthy)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	waitForHealth(t, u, u.targets[0].ID, balancer.Unhealthy)
}

// Probes speak the gRPC health-checking protocol.
func TestGRPCChecks(t *testing.T) {
	for _, kind := range []string{"grpc", "grpcs"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}

		var options []grpc.ServerOption
		if kind == "grpcs" {
			pair := httptest.NewUnstartedServer(nil)
			pair.StartTLS()
			options = append(options, grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: pair.TLS.Certificates})))
			pair.Close()
		}

		server := grpc.NewServer(options...)
		state := health.NewServer()
		healthv1.RegisterHealthServer(server, state)
		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = server.Serve(l)
		}()

		e := withActiveChecks(kind)
		e.HealthChecks.Active.HTTPPath = "/my.Service"
		e.HealthChecks.Active.Healthy.HTTPStatuses = nil // the protocol has its own statuses
		e.HealthChecks.Active.Unhealthy.HTTPStatuses = nil
		state.SetServingStatus("my.Service", healthv1.HealthCheckResponse_NOT_SERVING)
		u := newFixture(newBalancer(t, balancer.Options{}), e, []*entity.Target{namedTarget(l.Addr().String(), 1)})

		if h := waitForHealth(t, u, u.targets[0].ID, balancer.Unhealthy); !strings.HasPrefix(h.Detail, "2 bad statuses") {
			t.Errorf("%s: %+v", kind, h)
		}

		state.SetServingStatus("my.Service", healthv1.HealthCheckResponse_SERVING)
		waitForHealth(t, u, u.targets[0].ID, balancer.Healthy)

		server.Stop()
		<-done
		if h := waitForHealth(t, u, u.targets[0].ID, balancer.Unhealthy); h.Detail != "2 connection failures" {
			t.Errorf("%s, gone: %+v", kind, h)
		}
	}
}

// Probes follow changes to the upstream.
func TestChecksFollowChanges(t *testing.T) {
	var calls, other atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/new" {
			other.Add(1)
		} else {
			calls.Add(1)
		}
	}))
	defer server.Close()
	target := []*entity.Target{namedTarget(server.Listener.Addr().String(), 1)}
	u := newFixture(newBalancer(t, balancer.Options{}), withActiveChecks("http"), target)
	testkit.WaitFor(t, "checks to be made", func() bool { return calls.Load() > 2 })
	u.e = withActiveChecks("http")
	u.e.HealthChecks.Active.HTTPPath = "/new"
	u.setTargets(target)
	testkit.WaitFor(t, "the new path to be checked", func() bool { return other.Load() > 2 })
	before := calls.Load()
	testkit.WaitFor(t, "more checks to be made", func() bool { return other.Load() > 6 })
	if calls.Load() > before {
		t.Error("the old path is still checked")
	}
}

func TestChecksStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		balancer.ProbeWith(t, func(context.Context, string) (int, error) { return 200, nil }, func() { calls.Add(1) })
		target := targets(1)
		u := newFixture(newBalancer(t, balancer.Options{}), withActiveChecks("http"), target)
		testkit.WaitFor(t, "checks", func() bool { return calls.Load() > 2 })
		u.e = withActiveChecks("http")
		u.e.HealthChecks.Active.Healthy.Interval, u.e.HealthChecks.Active.Unhealthy.Interval = 0, 0
		u.setTargets(target)
		synctest.Wait()
		before := calls.Load()
		time.Sleep(time.Minute)
		if calls.Load() > before {
			t.Error("checks that are off are made")
		}
		// Targets with weight 0 and dropped targets are not probed.
		u.e = withActiveChecks("http")
		u.setTargets([]*entity.Target{namedTarget(target[0].Target, 0)})
		u.setTargets(nil)
		u.b.Drop(u.Upstream)
		before = calls.Load()
		time.Sleep(time.Minute)
		if calls.Load() > before {
			t.Error("a target without weight is checked")
		}
	})
}

// Probes of many targets are spread over time, and respect the upstream's concurrency limit.
func TestChecksAreSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := withActiveChecks("http")
		e.HealthChecks.Active.Healthy.Interval, e.HealthChecks.Active.Unhealthy.Interval = 10, 10
		e.HealthChecks.Active.Concurrency = 3
		var weights []int
		for range 500 {
			weights = append(weights, 1)
		}
		list := targets(weights...)

		var running, most atomic.Int32
		var perSecond [600]atomic.Int32
		began := time.Now()
		balancer.ProbeWith(t, func(context.Context, string) (int, error) {
			n := running.Add(1)
			defer running.Add(-1)
			for m := most.Load(); n > m && !most.CompareAndSwap(m, n); m = most.Load() {
				continue
			}
			time.Sleep(5 * time.Millisecond)
			return 200, nil
		}, func() { perSecond[int(time.Since(began)/time.Second)].Add(1) })

		newFixture(newBalancer(t, balancer.Options{}), e, list)
		time.Sleep(2 * time.Minute)
		if most.Load() > 3 {
			t.Errorf("%d checks are under way at the same time, want 3 at most", most.Load())
		}

		checks := 0
		for second := 60; second < 100; second++ {
			n := int(perSecond[second].Load())
			checks += n
			if n > 90 {
				t.Errorf("%d of 500 targets are checked within the second %d, want about 50", n, second)
			}
		}
		if checks < 1800 || checks > 2200 {
			t.Errorf("%d checks in 40 seconds of 500 targets each 10, want about 2000", checks)
		}
	})
}

func TestEachKindOfCheckCountsItsOwnResults(t *testing.T) {
	for _, c := range []struct {
		name                    string
		probe, passiveSuccesses int
		responses               []int
		want                    string
	}{
		{"failed probes beside good responses", 500, 1, []int{200}, "UNHEALTHY checks"},
		{"bad responses beside good probes", 200, 1, []int{500}, "UNHEALTHY traffic"},
		{"a few bad responses", 200, 1, []int{500, 200}, "HEALTHY "},
		{"a few bad responses, without passive successes", 200, 0, []int{500, 200}, "HEALTHY "},
	} {
		t.Run(c.name, func(t *testing.T) {
			balancer.ProbeWith(t, func(context.Context, string) (int, error) { return c.probe, nil }, func() {})
			synctest.Test(t, func(t *testing.T) {
				e := withActiveChecks("http")
				e.HealthChecks.Active.Unhealthy.Interval = 3600
				e.HealthChecks.Active.Unhealthy.HTTPFailures = 5
				e.HealthChecks.Passive = withPassiveChecks(c.passiveSuccesses, 5, 5, 5).HealthChecks.Passive
				u := newUpstream(t, e, targets(1))
				for i := 0; i < 40 && u.Usable(); i++ {
					p := pick(t, u, nil, nil)
					p.Report(balancer.Responded, c.responses[i%len(c.responses)])
					time.Sleep(15 * time.Millisecond)
				}
				if h := healthOf(u, "t1"); h.Health+" "+h.Why != c.want {
					t.Errorf("the target is %s because of %q, want %s", h.Health, h.Why, c.want)
				}
			})
		})
	}
}
