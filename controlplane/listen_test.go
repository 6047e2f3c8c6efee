package controlplane_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/shared/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// The control plane warns if cluster_listen is off, because no data plane can connect. Settings files
// from Kong without hybrid mode often turn it off.
func TestClusterListenOff(t *testing.T) {
	for listen, warned := range map[string]bool{"off": true, "127.0.0.1:0": false} {
		s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: []string{
			"--prefix=" + t.TempDir(), "--cluster_listen=" + listen, "--cluster_advertise=localhost:8005", "--admin_listen=off", "--admin_gui_listen=off", "--status_listen=off",
		}})
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		c, err := controlplane.New(t.Context(), controlplane.Options{Settings: s, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if strings.Contains(log.String(), "cluster_listen is off") != warned {
			t.Errorf("with %s: %s", listen, &log)
		}
	}
}

func TestStopWithTwoClusterListeners(t *testing.T) {
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: []string{
		"--prefix=" + t.TempDir(), "--cluster_listen=127.0.0.1:0, 127.0.0.1:0", "--cluster_advertise=localhost:8005",
		"--admin_listen=off", "--admin_gui_listen=off", "--status_listen=off",
	}})
	if err != nil {
		t.Fatal(err)
	}
	c, err := controlplane.New(t.Context(), controlplane.Options{Settings: s, StopTimeout: testkit.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if err := c.Run(ctx); err != nil {
		t.Error(err)
	}
}
