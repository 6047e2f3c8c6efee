package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit/openapitest"
)

// The OpenAPI documents come from control planes of their own, so that no test sees a request that it did not make.
// Routes have other fields with the router flavor "expressions".
var (
	defaultDocument     = sync.OnceValues(func() (*openapitest.Document, error) { return fetchDocument("traditional_compatible") })
	expressionsDocument = sync.OnceValues(func() (*openapitest.Document, error) { return fetchDocument("expressions") })
)

// testsWithOtherBuilds holds the names of the top-level tests that run an earlier release or a custom build.
var testsWithOtherBuilds sync.Map

// maxMismatches limits the responses that a test reports.
const maxMismatches = 5

// newAdminClient returns a client whose responses must match the Admin API's OpenAPI document. The test fails when it ends
// if one does not, unless it has run another build.
func newAdminClient(t testing.TB, address string) *client {
	t.Helper()
	document, err := defaultDocument()
	if err != nil {
		t.Fatal(err)
	}

	mismatches := make(chan error, maxMismatches)
	t.Cleanup(func() {
		_, ranOtherBuild := testsWithOtherBuilds.Load(topLevelName(t))
		for !ranOtherBuild && len(mismatches) > 0 {
			t.Errorf("%.2000v", <-mismatches)
		}
	})

	check := func(request *http.Request, r *response) {
		err := document.Check(request, r.status, r.header, r.body)
		if err == nil || matchesWithExpressions(request, r) {
			return
		}
		select {
		case mismatches <- err:
		default:
		}
	}
	return &client{t: t, base: "http://" + address, check: check}
}

func matchesWithExpressions(request *http.Request, r *response) bool {
	document, err := expressionsDocument()
	return err == nil && document.Check(request, r.status, r.header, r.body) == nil
}

// noteBuild records that a test runs the binary name from dir.
func noteBuild(t testing.TB, dir, name string) {
	if !strings.HasPrefix(name, "sluice") {
		return
	}
	if current, _ := binDir(); dir != current { // a failed build is reported where it is needed
		testsWithOtherBuilds.Store(topLevelName(t), true)
	}
}

func topLevelName(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return name
}

// fetchDocument runs a control plane that has every optional endpoint, until it has served its document.
func fetchDocument(flavor string) (*openapitest.Document, error) {
	dir, err := binDir()
	if err != nil {
		return nil, err
	}
	prefix, err := os.MkdirTemp(buildDir, "openapi")
	if err != nil {
		return nil, err
	}

	const name = "sluice-controlplane"
	address := process.FreeAddress()
	control, err := process.Start(process.Options{Name: name, Path: filepath.Join(dir, name), Env: process.Environ(), Args: []string{
		"--prefix=" + filepath.Join(prefix, "cp"), "--admin_listen=" + address, "--router_flavor=" + flavor,
		"--cluster_listen=off", "--admin_gui_listen=off", "--status_listen=off",
		"--enforce_rbac=on", "--password=root", "--admin_gui_auth=basic-auth", "--audit_log=on", "--wasm=on", "--wasm_filters_path=" + prefix,
	}})
	if err != nil {
		return nil, err
	}
	defer control.Kill()

	admin := &client{base: "http://" + address}
	for deadline := time.Now().Add(3 * waitTimeout); ; time.Sleep(20 * time.Millisecond) {
		r := admin.try("GET", "/openapi.json", nil, headers{"Kong-Admin-Token", "root"})
		err := r.checkStatus(http.StatusOK)
		if err == nil {
			return openapitest.Parse(r.body)
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("get the OpenAPI document: %w\n%s", err, control.Output())
		}
	}
}
