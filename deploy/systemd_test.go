package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// maxExposureScore is the highest allowed exposure score from `systemd-analyze security`, in tenths, so "20"
// means 2.0. systemd rates scores up to 4.0 as "ok".
const maxExposureScore = "20"

// TestSystemdUnits checks that systemd-analyze verifies the units without warnings and rates their exposure as
// low.
func TestSystemdUnits(t *testing.T) {
	testkit.Integration(t)
	analyze := testkit.Program(t, "systemd-analyze")
	for _, name := range []string{"sluice", "sluice-controlplane", "sluice-dataplane"} {
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("systemd", name+".service"))
			if err != nil {
				t.Fatal(err)
			}

			for _, line := range []string{
				"DynamicUser=yes", "AmbientCapabilities=CAP_NET_BIND_SERVICE", "ProtectSystem=strict", "NoNewPrivileges=yes", "StartLimitIntervalSec=0",
			} {
				if !strings.Contains(string(text), "\n"+line+"\n") {
					t.Errorf("%s is missing", line)
				}
			}
			if strings.Contains(string(text), "%d") {
				t.Errorf("the specifier %s needs systemd 251, and Ubuntu 22.04 has 249", "%d")
			}

			// systemd requires the executable to exist.
			program := filepath.Join(t.TempDir(), name)
			if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
				t.Fatal(err)
			}

			unit := filepath.Join(t.TempDir(), name+".service")
			checked := strings.ReplaceAll(string(text), "/usr/bin/"+name, program)
			if checked == string(text) {
				t.Errorf("it does not start /usr/bin/%s", name)
			}
			if err := os.WriteFile(unit, []byte(checked), 0o600); err != nil {
				t.Fatal(err)
			}

			if out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", unit).CombinedOutput(); err != nil || len(out) > 0 {
				t.Errorf("systemd-analyze verify: %v\n%s", err, out)
			}
			rate := exec.CommandContext(t.Context(), analyze, "security", "--offline=yes", "--no-pager", "--threshold="+maxExposureScore, unit)
			if out, err := rate.CombinedOutput(); err != nil {
				t.Errorf("it is exposed by more than %s tenths: %v\n%s", maxExposureScore, err, out)
			}
		})
	}
}

// The units' shutdown timeout for requests must equal systemd's stop timeout, minus 10 s to flush logs.
func TestUnitsGracePeriod(t *testing.T) {
	for _, name := range []string{"sluice", "sluice-dataplane"} {
		text, err := os.ReadFile(filepath.Join("systemd", name+".service"))
		if err != nil {
			t.Fatal(err)
		}
		seconds := func(key string) int {
			_, rest, _ := strings.Cut(string(text), "\n"+key+"=")
			line, _, _ := strings.Cut(rest, "\n")
			n, err := strconv.Atoi(strings.TrimSuffix(line, "s"))
			if err != nil {
				t.Fatalf("%s: %s: %v", name, key, err)
			}
			return n
		}
		if got, want := seconds("Environment=SLUICE_NGINX_MAIN_WORKER_SHUTDOWN_TIMEOUT"), seconds("TimeoutStopSec")-10; got != want {
			t.Errorf("%s: the shutdown timeout is %d s, want %d s", name, got, want)
		}
	}
}
