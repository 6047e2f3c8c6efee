package compose

import (
	"strings"
	"testing"
)

func TestHighAvailabilityComposeFile(t *testing.T) {
	t.Setenv("STORE_PASSWORD", "example")
	services := loadProject(t, "ha", "docker-compose.yml").Services
	for _, controlPlane := range []string{"controlplane-1", "controlplane-2"} {
		if url := checkSettings(t, services[controlPlane]).String("store_url"); !strings.HasPrefix(url, "postgres://sluice:example@postgres/") {
			t.Errorf("%s: store_url is %q", controlPlane, url)
		}
		for _, node := range []string{"dataplane-1", "dataplane-2"} {
			checkSettings(t, services[node])
			if !strings.Contains(*services[node].Environment["SLUICE_CLUSTER_CONTROL_PLANE"], controlPlane+":8005") {
				t.Errorf("%s cannot fail over to %s", node, controlPlane)
			}
		}
	}
	for name, s := range services {
		for _, p := range s.Ports {
			if p.HostIP != "127.0.0.1" {
				t.Errorf("%s: port %s is open to other machines", name, p.Published)
			}
		}
	}
}
