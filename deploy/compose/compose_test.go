package compose

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// loadProject loads files as `docker compose` v2 does, with all profiles enabled.
// The registry defaults to that of make images, even at a release's tag.
func loadProject(t *testing.T, dir string, files ...string) *types.Project {
	t.Helper()
	registry := os.Getenv("DEMO_REGISTRY")
	if registry == "" {
		registry = "sluice"
	}

	details := types.ConfigDetails{WorkingDir: dir, Environment: map[string]string{
		"STORE_PASSWORD": os.Getenv("STORE_PASSWORD"), "DEMO_REGISTRY": registry,
	}}
	for _, name := range files {
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: dir + "/" + name})
	}
	project, err := loader.LoadWithContext(t.Context(), details, func(o *loader.Options) {
		o.SetProjectName("test", true)
		o.Profiles = []string{"*"}
	})
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// TestComposeV1 validates the files with docker-compose 1.29.
func TestComposeV1(t *testing.T) {
	testkit.Integration(t)
	program := testkit.Program(t, "docker-compose")
	t.Setenv("STORE_PASSWORD", "example")
	for dir, files := range map[string][]string{
		".":             {"-f", "docker-compose.yml"},
		"ha":            {"-f", "docker-compose.yml"},
		"kong":          {"-f", "docker-compose.yml", "-f", "sluice.yml"},
		"kong-postgres": {"-f", "docker-compose.yml", "-f", "sluice.yml"},
	} {
		command := exec.CommandContext(t.Context(), program, append(files, "config", "--quiet")...)
		command.Dir = dir
		if out, err := command.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("docker-compose config in %s: %v\n%s", dir, err, out)
		}
	}
}

// TestRegistryVariable checks that DEMO_REGISTRY moves all of Sluice's images, and no others.
func TestRegistryVariable(t *testing.T) {
	t.Setenv("STORE_PASSWORD", "example")
	for dir, files := range map[string][]string{
		".":             {"docker-compose.yml"},
		"ha":            {"docker-compose.yml"},
		"kong":          {"docker-compose.yml", "sluice.yml"},
		"kong-postgres": {"docker-compose.yml", "sluice.yml"},
	} {
		t.Setenv("DEMO_REGISTRY", "")
		local := loadProject(t, dir, files...)
		t.Setenv("DEMO_REGISTRY", "registry.test/team")
		for name, s := range loadProject(t, dir, files...).Services {
			if want := strings.Replace(local.Services[name].Image, "sluice/", "registry.test/team/", 1); s.Image != want {
				t.Errorf("%s: %s has the image %s, want %s", dir, name, s.Image, want)
			}
		}
	}
}

// serviceEnviron returns a service's environment.
func serviceEnviron(s types.ServiceConfig) []string {
	var out []string
	for name, value := range s.Environment {
		if value != nil {
			out = append(out, name+"="+*value)
		}
	}
	return out
}

// withSecrets is serviceEnviron with a temporary folder in place of /run/secrets.
func withSecrets(t *testing.T, s types.ServiceConfig) []string {
	t.Helper()
	dir := t.TempDir()
	for _, secret := range s.Secrets {
		if err := os.WriteFile(filepath.Join(dir, secret.Source), []byte("secret"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	environ := serviceEnviron(s)
	for i := range environ {
		environ[i] = strings.Replace(environ[i], "=/run/secrets", "="+dir, 1)
	}
	return environ
}

// checkSettings loads a service's environment as the binary in its image does.
func checkSettings(t *testing.T, s types.ServiceConfig) *settings.Settings {
	t.Helper()
	plane := settings.DataPlane
	if strings.HasPrefix(s.Image, "sluice/controlplane:") || strings.HasPrefix(s.Image, "sluice/kong:") {
		plane = settings.ControlPlane
	}
	loaded, err := settings.Load(settings.Options{Plane: plane, Environ: withSecrets(t, s), Files: []string{}})
	if err != nil {
		t.Errorf("%s: %v", s.Name, err)
	} else if plane == settings.DataPlane && s.StopGracePeriod != nil {
		if got, want := loaded.Duration("nginx_main_worker_shutdown_timeout"), time.Duration(*s.StopGracePeriod)-10*time.Second; got != want {
			t.Errorf("%s: nginx_main_worker_shutdown_timeout is %v, want %v", s.Name, got, want)
		}
	}
	return loaded
}

var secretNamePattern = regexp.MustCompile(`(?i)(password|passwd|secret|token|_key)$`)

func TestDemoComposeFile(t *testing.T) {
	project := loadProject(t, ".", "docker-compose.yml")
	var planes []string
	for name, s := range project.Services {
		if s.Name != name || len(s.CapDrop) != 1 || s.CapDrop[0] != "ALL" || !slices.Contains(s.SecurityOpt, "no-new-privileges:true") || s.Privileged {
			t.Errorf("%s may do more than it needs: %v, %v", name, s.CapDrop, s.SecurityOpt)
		}
		for _, p := range s.Ports {
			if p.HostIP != "127.0.0.1" {
				t.Errorf("%s: port %s is open to other machines", name, p.Published)
			}
		}
		for variable, value := range s.Environment {
			// A file path is not a secret.
			if secretNamePattern.MatchString(variable) && value != nil && !strings.HasPrefix(*value, "/") {
				t.Errorf("%s: %s is in the file", name, variable)
			}
		}

		if !strings.HasPrefix(s.Image, "sluice/") {
			if strings.HasSuffix(s.Image, ":latest") || !strings.Contains(s.Image, ":") {
				t.Errorf("%s: %s may be another image tomorrow", name, s.Image)
			}
			continue
		}

		if !s.ReadOnly {
			t.Errorf("%s may write to its root", name)
		}
		if strings.HasPrefix(s.Image, "sluice/demo:") || name == "certificate" {
			continue
		}

		planes = append(planes, name)
		if loaded := checkSettings(t, s); loaded != nil && len(loaded.Warnings()) > 0 {
			t.Errorf("%s: %v", name, loaded.Warnings())
		}
		if s.HealthCheck == nil || !slices.Equal(s.HealthCheck.Test, []string{"CMD", "sluice", "health"}) {
			t.Errorf("%s has the health check %+v", name, s.HealthCheck)
		}

		// Each node has its own volume, so that its state outlives the container.
		if !slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Target == "/var/lib/sluice" && v.Source == name }) {
			t.Errorf("%s keeps nothing: %+v", name, s.Volumes)
		}
		if network := s.Networks["default"]; strings.HasPrefix(name, "dataplane") && (network == nil || !slices.Contains(network.Aliases, "dataplane")) {
			t.Errorf("the balancer does not find %s", name)
		}
	}

	slices.Sort(planes)
	if want := []string{"controlplane", "dataplane-1", "dataplane-2", "dataplane-3", "dataplane-4", "dataplane-5"}; !slices.Equal(planes, want) {
		t.Errorf("planes are %v, want %v", planes, want)
	}
}

// Moving a Kong deployment to Sluice changes only the image names.
func TestKongComposeOverride(t *testing.T) {
	for dir, images := range map[string]int{"kong": 4, "kong-postgres": 3} {
		t.Run(dir, func(t *testing.T) { checkOverride(t, dir, images) })
	}
}

// checkOverride checks that sluice.yml in dir changes a number of images, and nothing else.
func checkOverride(t *testing.T, dir string, images int) {
	t.Helper()
	before, after := loadProject(t, dir, "docker-compose.yml"), loadProject(t, dir, "docker-compose.yml", "sluice.yml")

	changed := 0
	for name, s := range after.Services {
		old := before.Services[name]
		if s.Image != old.Image {
			changed++
			if old.Image != "kong:3.9" || !strings.HasPrefix(s.Image, "sluice/") {
				t.Errorf("%s: %s became %s", name, old.Image, s.Image)
			}
			checkSettings(t, s)
		}

		s.Image = old.Image
		if diff := cmp.Diff(old, s, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: more changed than its image: %s", name, diff)
		}
	}

	if changed != images || len(after.Services) != len(before.Services) {
		t.Errorf("%d images changed", changed)
	}

	text, err := os.ReadFile(dir + "/sluice.yml")
	if err != nil {
		t.Fatal(err)
	}
	if other := regexp.MustCompile(`(?m)^(#.*|services:|  [a-z-]+:|    image: \S+/(controlplane|dataplane|kong):\S+)?\n`).
		ReplaceAll(text, nil); len(other) > 0 {
		t.Errorf("sluice.yml changes more than names of images: %s", other)
	}
}

// The guard against DNS rebinding covers the ports of the loopback URLs in the settings.
func TestPublishedAdminPortsAreGuarded(t *testing.T) {
	t.Setenv("STORE_PASSWORD", "example")
	for _, dir := range []string{".", "ha", "kong", "kong-postgres"} {
		checked := 0
		for name, s := range loadProject(t, dir, "docker-compose.yml").Services {
			environ := strings.Join(serviceEnviron(s), "\n")
			for _, port := range s.Ports {
				setting := map[uint32]string{8001: "ADMIN_GUI_API_URL", 8002: "ADMIN_GUI_URL"}[port.Target]
				if setting == "" {
					continue
				}
				checked++
				if want := setting + "=http://localhost:" + port.Published; !strings.Contains(environ, want) {
					t.Errorf("%s, %s: the environment lacks %s", dir, name, want)
				}
			}
		}
		if checked == 0 {
			t.Errorf("%s publishes no admin port", dir)
		}
	}
}
