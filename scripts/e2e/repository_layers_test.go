package e2e

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
)

// listedPackage is one package in the output of go list.
type listedPackage struct {
	ImportPath, Name, Doc, Dir         string
	Imports, TestImports, XTestImports []string
	// Deps has the direct and indirect imports, without those of tests.
	Deps []string
}

var goListOutput = sync.OnceValues(func() (string, error) {
	return runTool("../..", nil, "go", "list", "-json=ImportPath,Name,Doc,Dir,Imports,TestImports,XTestImports,Deps", "work")
})

// listPackages lists every package of the workspace.
func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	out, err := goListOutput()
	if err != nil {
		t.Fatal(err)
	}
	var all []listedPackage
	for decoder := json.NewDecoder(strings.NewReader(out)); ; {
		var p listedPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if len(all) < 20 {
		t.Fatalf("go list found %d packages", len(all))
	}
	return all
}

// repoPath returns a package's path relative to the repository root.
func repoPath(importPath string) string { return strings.TrimPrefix(importPath, module) }

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

// TestForbiddenImports checks the imports that are never allowed, even in tests.
func TestForbiddenImports(t *testing.T) {
	t.Parallel()
	forbidden := []struct {
		from, to, why string
		except        []string
		// indirect also forbids the import through other packages.
		indirect bool
	}{
		{from: "controlplane", to: module + "dataplane", why: "the planes communicate only over the network"},
		{from: "dataplane", to: module + "controlplane", why: "the planes communicate only over the network"},
		{from: "shared", to: module + "controlplane", why: "shared is below both planes"},
		{from: "shared", to: module + "dataplane", why: "shared is below both planes"},
		{from: "shared", to: module + "proto", why: "proto and shared are independent"},
		{from: "proto", to: module + "shared", why: "proto and shared are independent"},
		{from: "proto", to: module + "controlplane", why: "proto is below both planes"},
		{from: "proto", to: module + "dataplane", why: "proto is below both planes"},
		{
			from: "shared/pdk", to: module + "shared/runtimes/lua", why: "the plugin API is below the Lua runtime",
			except: []string{"shared/pdk/pdktest"}, indirect: true,
		},
		{from: "shared/runtimes/ops", to: module + "shared/runtimes/lua", why: "PDK operations are below the plugin runtimes"},
		{from: "shared", to: "google.golang.org/grpc", why: "shared must not need gRPC"},
		{from: "shared", to: "go.etcd.io/bbolt", why: "shared must not need bbolt"},
		{from: "dataplane", to: "go.etcd.io/bbolt", why: "data planes have no database"},
		{from: "dataplane", to: "k8s.io", why: "only the control plane talks to Kubernetes"},
		{from: "shared", to: "k8s.io", why: "only the control plane talks to Kubernetes"},
		{from: "controlplane", to: "go.etcd.io/bbolt", why: "only the bolt backend uses bbolt", except: []string{"controlplane/internal/store/bolt"}},
		{
			from: "controlplane", to: module + "proto/gen", why: "generated proto stays at the edge",
			except: []string{"controlplane/internal/fleet/rpc"},
		},
		{
			from: "dataplane", to: module + "proto/gen", why: "generated proto stays at the edge",
			except: []string{"dataplane/internal/configsync/controlclient", "dataplane/internal/configsync/identity", "dataplane/internal/configsync/peer"},
		},
		{from: "deploy", to: module + "controlplane", why: "only the single-process binary links both planes", except: []string{"deploy/sluice/gateway"}},
		{from: "deploy", to: module + "dataplane", why: "only the single-process binary links both planes", except: []string{"deploy/sluice/gateway"}},
		{from: "scripts/bench", to: module + "controlplane", why: "benchmarks run the binaries"},
		{from: "scripts/bench", to: module + "dataplane", why: "benchmarks run the binaries"},
	}

	for _, p := range listPackages(t) {
		for _, rule := range forbidden {
			if !within(repoPath(p.ImportPath), rule.from) || slices.Contains(rule.except, repoPath(p.ImportPath)) {
				continue
			}

			imports := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
			if rule.indirect {
				imports = append(imports, p.Deps...)
			}
			for _, imported := range imports {
				if within(imported, rule.to) {
					t.Errorf("%s imports %s: %s", repoPath(p.ImportPath), repoPath(imported), rule.why)
				}
			}
		}
	}
}

// TestOnlyWiringLinksThePlugins keeps the list of all plugins out of the planes' other packages.
func TestOnlyWiringLinksThePlugins(t *testing.T) {
	t.Parallel()
	mayImport := []string{
		"controlplane/internal/commands/ops", // opens a store without a control plane
		"controlplane/internal/state",
		"controlplane/internal/config/declarative/configtest",
		"controlplane/internal/kubernetes/graph/graphtest",
	}
	for _, p := range listPackages(t) {
		path := repoPath(p.ImportPath)
		isCore := within(path, "controlplane/internal") || within(path, "dataplane/internal")
		if !isCore || slices.Contains(mayImport, path) {
			continue
		}
		if slices.Contains(p.Imports, module+"shared/plugins") {
			t.Errorf("%s imports shared/plugins, which links every plugin: take a pluginset.Set instead", path)
		}
	}
}

// TestImportLayers checks the layers within each module. A package may import only packages in the
// layers listed below its own, and its own subpackages.
func TestImportLayers(t *testing.T) {
	t.Parallel()
	for _, layers := range [][][]string{
		{
			{"controlplane/cmd"},
			{"controlplane/cli"},
			{"controlplane"},
			{"controlplane/internal/commands/ops", "controlplane/internal/commands/migrate"},
			{"controlplane/internal/state", "controlplane/internal/kubernetes", "controlplane/internal/commands/verdict"},
			{"controlplane/internal/admin", "controlplane/internal/fleet/rpc", "controlplane/internal/admin/manager", "controlplane/internal/commands/local"},
			{
				"controlplane/internal/admin/entities", "controlplane/internal/admin/changes", "controlplane/internal/admin/clustering",
				"controlplane/internal/admin/accesscontrol", "controlplane/internal/admin/node", "controlplane/internal/admin/pluginapi",
				"controlplane/internal/admin/usageapi",
			},
			{
				"controlplane/internal/admin/rest", "controlplane/internal/admin/health",
				"controlplane/internal/admin/metrics", "controlplane/internal/admin/openapi",
			},
			{"controlplane/internal/config/filewatch", "controlplane/internal/diagnosis/alerts"},
			{
				"controlplane/internal/config/declarative", "controlplane/internal/fleet/intake",
				"controlplane/internal/diagnosis/problems", "controlplane/internal/rollout",
			},
			{"controlplane/internal/diagnosis/lockout"},
			{"controlplane/internal/fleet/release", "controlplane/internal/diagnosis/harm", "controlplane/internal/diagnosis/takeover"},
			{"controlplane/internal/fleet/lostwrites"},
			{
				"controlplane/internal/config/catalog", "controlplane/internal/access/isolation", "controlplane/internal/fleet/hub",
				"controlplane/internal/rollout/gate", "controlplane/internal/rollout/impact", "controlplane/internal/access/login",
			},
			{"controlplane/internal/config/catalog/bulk"},
			{"controlplane/internal/config/catalog/review"},
			{"controlplane/internal/config/catalog/internal/denial"},
			{"controlplane/internal/config/catalog/internal/conflict"},
			{"controlplane/internal/config/catalog/internal/validate"},
			{"controlplane/internal/config/catalog/internal/query", "controlplane/internal/config/catalog/internal/expiry"},
			{"controlplane/internal/config/catalog/internal/model"},
			{"controlplane/internal/config/definitions"},
			{"controlplane/internal/config/catalog/reject"},
			{"controlplane/internal/fleet/nodelist"},
			{"controlplane/internal/fleet/propagation"},
			{"controlplane/internal/fleet/heldback", "controlplane/internal/fleet/dispatch"},
			{
				"controlplane/internal/fleet/snapshot", "controlplane/internal/config/history", "controlplane/internal/access",
				"controlplane/internal/access/audit", "controlplane/internal/fleet/identity", "controlplane/internal/fleet/traffic",
				"controlplane/internal/config/filters",
			},
			{
				"controlplane/internal/fleet/cluster", "controlplane/internal/config/batch", "controlplane/internal/config/skew",
				"controlplane/internal/fleet/quotareset", "controlplane/internal/fleet/standing", "controlplane/internal/fleet/purgelog",
				"controlplane/internal/fleet/nodereport",
			},
			{"controlplane/internal/config/consumerdata"},
			{"controlplane/internal/fleet/lease", "controlplane/internal/fleet/handshake", "controlplane/internal/store"},
			{
				"controlplane/internal/store/spool", "controlplane/internal/config/managed", "controlplane/internal/config/hashmemo",
				"controlplane/internal/config/hint", "controlplane/internal/config/dialect",
				"controlplane/internal/store/usage", "controlplane/internal/store/pgpool",
			},
		},
		{
			{"dataplane/cmd"},
			{"dataplane/cli"},
			{"dataplane"},
			{"dataplane/internal/sandbox/cases"},
			{"dataplane/internal/sandbox"},
			{"dataplane/internal/server", "dataplane/internal/server/status", "dataplane/internal/proxy/effect"},
			{"dataplane/internal/configsync/controlclient", "dataplane/internal/proxy", "dataplane/internal/configsync/peer"},
			{"dataplane/internal/proxy/subrequest", "dataplane/internal/proxy/mirror", "dataplane/internal/proxy/caching", "dataplane/internal/proxy/explain"},
			{"dataplane/internal/proxy/diagnose"},
			{"dataplane/internal/proxy/forward", "dataplane/internal/proxy/routing"},
			{"dataplane/internal/proxy/loop"},
			{
				"dataplane/internal/proxy/admission", "dataplane/internal/proxy/clientaddr",
				"dataplane/internal/proxy/headers", "dataplane/internal/proxy/observe",
				"dataplane/internal/proxy/redact", "dataplane/internal/proxy/revocation", "dataplane/internal/proxy/timing", "dataplane/internal/proxy/traffic",
			},
			{"dataplane/internal/proxy/plan"},
			{
				"dataplane/internal/proxy/routefilter", "dataplane/internal/upstream/balancer", "dataplane/internal/proxy/pluginhost",
			},
			{
				"dataplane/internal/upstream/transport", "dataplane/internal/configsync/diskcache",
				"dataplane/internal/configsync/identity", "dataplane/internal/configsync/crashloop",
			},
			{"dataplane/internal/configsync/controldial", "dataplane/internal/configsync/missing"},
			{
				"dataplane/internal/configsync/config", "dataplane/internal/wire/h2",
				"dataplane/internal/metering/counters", "dataplane/internal/proxy/requestlog", "dataplane/internal/metering/usage",
			},
			{"dataplane/internal/wire/message"},
			{"dataplane/internal/wire/rawio", "dataplane/internal/metering/memory", "dataplane/internal/wire/clock", "dataplane/internal/proxy/fairshare"},
			{
				"dataplane/internal/proxy/background", "dataplane/internal/proxy/callscope", "dataplane/internal/proxy/directives",
				"dataplane/internal/proxy/requestid", "dataplane/internal/proxy/respond",
			},
		},
		{
			{"shared/plugins", "shared/match/chain"},
			{"shared/plugins/internal/llm", "shared/runtimes/luaplugin", "shared/plugins/pluginset"},
			{"shared/pdk/pdktest", "shared/process/procmetrics", "shared/plugins/internal/sse"},
			{"shared/runtimes/lua/kit"},
			{"shared/runtimes/lua/resty", "shared/runtimes/pluginserver", "shared/runtimes/wasm"},
			{"shared/runtimes/lua/resty/internal/lpeg"},
			{"shared/cluster/vocabulary"},
			{"shared/pdk"},
			{"shared/entity"},
			{"shared/runtimes/lua"},
			{"shared/schema"},
			{"shared/process/resolver"},
			{"shared/dial"},
			{"shared/base/connlimit"},
			{"shared/base/percpu", "shared/base/budget", "shared/process/scrape"},
		},
	} {
		layerOf := func(importPath string) (folder string, depth int) {
			depth = -1
			for i, layer := range layers {
				for _, f := range layer {
					if within(repoPath(importPath), f) && len(f) > len(folder) {
						folder, depth = f, i
					}
				}
			}
			return folder, depth
		}

		for _, p := range listPackages(t) {
			from, depth := layerOf(p.ImportPath)
			if depth < 0 {
				continue
			}
			for _, imported := range p.Imports {
				to, importedDepth := layerOf(imported)
				if importedDepth >= 0 && from != to && importedDepth <= depth {
					t.Errorf("%s imports %s, which is not below it", repoPath(p.ImportPath), repoPath(imported))
				}
			}
		}
	}
}

// TestPackageComments checks that every package has a doc comment.
func TestPackageComments(t *testing.T) {
	t.Parallel()
	for _, p := range listPackages(t) {
		if p.Doc == "" && !within(repoPath(p.ImportPath), "proto/gen") {
			t.Errorf("%s has no package comment", repoPath(p.ImportPath))
		}
	}
}
