package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// releaseShell returns a function that runs bash in a new folder outside the checkout.
func releaseShell(t *testing.T) (dir string, run func(script string) string) {
	t.Helper()
	if os.Getenv("RELEASE_DIR") == "" {
		t.Skip("make release-test runs it")
	}
	checkout, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	return dir, func(script string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), "bash", "-euc", script)
		command.Dir, command.Env = dir, append(os.Environ(), "CHECKOUT="+checkout, "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s\n%v\n%s", script, err, out)
		}
		return string(out)
	}
}

// TestReleasePackages installs the deb into an empty root, starts the command of its systemd unit
// and runs the README's walkthrough.
func TestReleasePackages(t *testing.T) {
	dir, run := releaseShell(t)
	for _, program := range []string{"dpkg", "rpm", "curl"} {
		testkit.Program(t, program)
	}
	const dpkg = `dpkg --root="$PWD/root" --log=dpkg.log --force-not-root,script-chrootless --ignore-depends=ca-certificates `
	run(`dpkg --field "$RELEASE_DIR"/*.deb Depends | grep -x ca-certificates
		rpm --dbpath "$PWD/rpmdb" -qp --requires "$RELEASE_DIR"/*.rpm | grep -x ca-certificates`)
	run(`mkdir -p root/var/lib/dpkg; ` + dpkg + `--install "$RELEASE_DIR"/*.deb`)
	// The rpm has the same files as the deb, and marks the settings files as configuration files.
	run(`query() { rpm --dbpath "$PWD/rpmdb" -qp "$@" "$RELEASE_DIR"/*.rpm; }
		diff <(query --qf '[%{FILEDIGESTS}  root%{FILENAMES}\n]' | grep -v -e etc/sluice/sluice.conf -e .wants/ | sort) \
			<(find root/etc root/usr -type f | grep -v etc/sluice/sluice.conf | xargs sha256sum | sort)
		test -f root/usr/lib/systemd/system/timers.target.wants/sluice-logrotate.timer -a -x root/usr/libexec/sluice/rotate-logs
		query --configfiles | grep -x /etc/sluice/dataplane.conf
		query --qf '[%{FILEFLAGS:fflags} %{FILENAMES}\n]' | grep -x 'g /etc/sluice/sluice.conf'`)

	root := filepath.Join(dir, "root")
	start := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/sluice( .*)`).FindStringSubmatch(run("cat root/usr/lib/systemd/system/sluice.service"))
	if start == nil {
		t.Fatal("sluice.service does not start /usr/bin/sluice")
	}
	upstream := process.FreeAddress()
	(&program{t: t, name: "upstream", args: []string{"-listen", upstream}}).start()
	g := newGateway(t)
	g.dir, g.args = filepath.Join(root, "usr", "bin"), strings.Fields(strings.ReplaceAll(start[1], " /", " "+root+"/"))
	g.startAndWait()
	runReadmeCommands(t, strings.NewReplacer(
		"http://localhost:8001", g.admin.base, "http://localhost:8000", g.proxy.base, "127.0.0.1:8100", upstream, "127.0.0.1:8199", deadAddress(),
	).Replace)
	g.stop()

	// An upgrade keeps the settings, and removal keeps the store.
	run(`echo 'log_level = warn' >>root/etc/sluice/sluice.conf; ` + dpkg + `--install "$RELEASE_DIR"/*.deb; grep ^log_level root/etc/sluice/sluice.conf`)
	run(dpkg + `--purge sluice; test ! -e root/usr/bin/sluice; test -s root/var/lib/sluice/gateway/sluice.db`)

	// A first install uses Kong's settings. An upgrade warns that they are not read.
	run(`mkdir -p root/etc/kong; echo 'log_level = info' >root/etc/kong/kong.conf; ` + dpkg + `--install "$RELEASE_DIR"/*.deb
		cmp root/etc/kong/kong.conf root/etc/sluice/sluice.conf
		rm root/etc/sluice/sluice.conf; touch root/etc/sluice/sluice.conf
		` + dpkg + `--install "$RELEASE_DIR"/*.deb 2>&1 | grep 'kong.conf is not read'
		` + dpkg + `--purge sluice; test -s root/etc/kong/kong.conf`)
}

// checkTaggedNames checks that the tag v1.2.3 in the folder origin names no development version,
// and that its deployment files name the images that the release workflow pushes.
func checkTaggedNames(t *testing.T, run func(script string) string) {
	t.Helper()
	const grep = `git -C origin grep -IE `
	// Lock files have other projects' versions, and Go code has a fallback for builds without one.
	leftovers := run(grep + `'[0-9]\.[0-9]+-dev' v1.2.3 -- ':!*.sum' ':!*/package-lock.json' ':!*.go' ':!*/testdata/*' ':!*/dist/*' || test $? = 1
		` + grep + `'(image|name|registry): "?sluice/|registry: sluice|:-(sluice|latest)[}]' v1.2.3 -- deploy ':!*.go' || test $? = 1`)
	if leftovers != "" {
		t.Errorf("the tag names a development version or an image that is not pushed:\n%s", leftovers)
	}

	for file, lines := range map[string][]string{
		"Makefile":                                  {"VERSION ?= 1.2.3\n"},
		"deploy/helm/sluice/Chart.yaml":             {"version: 1.2.3\n", "appVersion: 1.2.3\n"},
		"deploy/helm/sluice/values.yaml":            {"registry: ghcr.io/some-owner\n"},
		"deploy/kubernetes/base/dataplane.yaml":     {"image: ghcr.io/some-owner/dataplane\n"},
		"deploy/kubernetes/base/kustomization.yaml": {"name: ghcr.io/some-owner/dataplane\n    newTag: 1.2.3\n"},
		"deploy/compose/docker-compose.yml":         {"${DEMO_REGISTRY:-ghcr.io/some-owner}/dataplane:${DEMO_TAG:-1.2.3}\n"},
	} {
		text := run("git -C origin show v1.2.3:" + file)
		for _, want := range lines {
			if !strings.Contains(text, want) {
				t.Errorf("%s at the tag lacks %q", file, want)
			}
		}
	}
}

// TestReleaseModules tags a copy of the repository and uses it through a git URL, as a user without
// a checkout does: go install of the binaries, and the build of the Go plugin tutorial.
// The tag must name only the release's version and the images that are pushed for it.
func TestReleaseModules(t *testing.T) {
	dir, run := releaseShell(t)
	run(`mkdir origin; cd origin
		(cd "$CHECKOUT"; git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cf - -T -) | tar -xf -
		cp -R "$CHECKOUT/controlplane/internal/admin/manager/dist" controlplane/internal/admin/manager/
		git init -q; git config user.name Test; git config user.email test@example.com; git add .; git commit -qm test
		git remote add origin git@github.com:Some-Owner/sluice.git
		REGISTRY= scripts/tag.sh 1.2.3
		test -z "$(git status --porcelain)"
		for refused in 1.2.3 2.0.0 1.2 0.1.0-dev; do if scripts/tag.sh $refused; then exit 1; fi; done`)
	checkTaggedNames(t, run)

	untilBuilt, _, _ := strings.Cut(readDoc(t, goPluginTutorial), "## Run it")
	// The module cache is temporary, so that the test's version never reaches the real one.
	run(`export GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOMODCACHE="$PWD/modules" GOBIN="$PWD/bin"
		export GOPRIVATE=github.com/sluice-gateway/sluice GOWORK=off CGO_ENABLED=0 GOFLAGS="$("$CHECKOUT/scripts/build.sh" --flags) -modcacherw -vet=off -ldflags=-s"
		export GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$PWD/origin.insteadOf" GIT_CONFIG_VALUE_0=https://$GOPRIVATE
		for binary in deploy/sluice controlplane/cmd/sluice-controlplane dataplane/cmd/sluice-dataplane; do
			go install $GOPRIVATE/$binary@v1.2.3
			bin/${binary##*/} version | grep -F ' 1.2.3'
		done
		mkdir custom; cd custom
		` + codeIn(untilBuilt, "sh"))

	manager := process.FreeAddress()
	g := newGateway(t, "KONG_ADMIN_GUI_LISTEN="+manager)
	g.dir = filepath.Join(dir, "custom")
	g.startAndWait().admin.must("POST", "/services", form("name", "s", "url", newEcho(t, "up").URL), 201)
	g.admin.must("POST", "/services/s/routes", form("paths[]", "/s"), 201)
	g.admin.must("POST", "/plugins", form("name", "hello", "config.greeting", "Welcome"), 201, waitForAll)

	if got := g.proxy.get("/s", headers{"X-Name", "Ada"}).header.Get("X-Hello"); got != "Welcome, Ada!" {
		t.Errorf("X-Hello is %q", got)
	}
	if page := (&client{t: t, base: "http://" + manager}).get("/").body; !strings.Contains(string(page), "<script") {
		t.Errorf("the web UI is not embedded: %s", page)
	}
}
