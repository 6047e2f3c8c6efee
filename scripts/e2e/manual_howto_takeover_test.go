package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube/sandbox"
)

// oldService is the Service that a how-to takes over in place.
type oldService struct{ namespace, name string }

var oldServices = map[string]oldService{
	"from-ingress-nginx": {"ingress-nginx", "ingress-nginx-controller"},
	"from-kong":          {"kong", "kong-kong-proxy"},
}

// sendTakeoverTraffic sends requests to the old address from the installation of Sluice on, over new connections
// and over a lasting one. The returned function checks that none failed, and that the traffic moved to Sluice,
// back, and to Sluice again.
func sendTakeoverTraffic(t *testing.T, s *sandbox.Sandbox, old oldService) (check func()) {
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, reconnects := range []bool{true, false} {
		clients.Go(func() {
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: reconnects}, Timeout: waitTimeout}
			defer client.CloseIdleConnections()

			var servers []string
			var address string
			for range time.Tick(20 * time.Millisecond) {
				if ctx.Err() != nil {
					break
				}
				if address == "" {
					address = addressOnceInstalled(ctx, s, old)
					continue
				}

				server, err := requestDemo(t.Context(), client, address)
				if err != nil {
					t.Errorf("request %d at %s, new connection %t: %v", len(servers), time.Now().Format(time.TimeOnly), reconnects, err)
					return
				}
				servers = append(servers, server)
			}

			t.Logf("%d requests succeeded, new connections %t", len(servers), reconnects)
			if got, want := soleServers(servers), []string{"old", "sluice", "old", "sluice"}; reconnects && !slices.Equal(got, want) {
				t.Errorf("the traffic went to %v, want %v", got, want)
			}
		})
	}

	return func() {
		stop()
		clients.Wait()
	}
}

// addressOnceInstalled returns "" until Sluice's chart is installed beside the old Service.
func addressOnceInstalled(ctx context.Context, s *sandbox.Sandbox, old oldService) string {
	services := "/api/v1/namespaces/" + old.namespace + "/services/"
	var service corev1.Service
	if s.Get(ctx, services+"sluice-proxy", new(corev1.Service)) != nil || s.Get(ctx, services+old.name, &service) != nil {
		return ""
	}
	return service.Status.LoadBalancer.Ingress[0].IP
}

// requestDemo returns who served a request with the credentials of both how-tos.
func requestDemo(ctx context.Context, client *http.Client, address string) (server string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/get", nil)
	if err != nil {
		return "", err
	}
	request.Host = "demo.example.com"
	request.SetBasicAuth("alice", "secret-of-alice")
	request.Header.Set("apikey", "secret-of-alice")
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return "", err
	case response.StatusCode != http.StatusOK:
		return "", fmt.Errorf("%s: %s", response.Status, body)
	case response.Header.Get("X-Kong-Request-Id") != "":
		return "sluice", nil
	}
	return "old", nil
}

// soleServers returns, in order, those that served too many requests in a row to have shared the Service.
func soleServers(servers []string) (sole []string) {
	const enough = 100
	run := 0
	for i, server := range servers {
		if i > 0 && server != servers[i-1] {
			run = 0
		}
		run++
		if run == enough {
			sole = append(sole, server)
		}
	}
	return slices.Compact(sole)
}
