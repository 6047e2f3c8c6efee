// Package testkit holds what the tests of all modules share: the test tiers, the lookup of other
// programs, and polling.
//
// A test belongs to make test unless its function calls Integration or Reference. scripts/test.sh finds
// those calls in the source, and names the tier that it runs in TESTKIT_TIER. Without that variable, as with
// a plain go test, the tests of every tier run.
package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// Integration assigns a test or subtest to make test-integration, because it needs another program or is
// slow. The -short flag skips it too. The call must be in the Test function, not in a helper.
func Integration(t testing.TB) {
	t.Helper()
	assign(t, "integration")
}

// Reference assigns a test or subtest to make test-reference, because it reads the recordings from Kong.
// The -short flag skips it too. The call must be in the Test function, not in a helper.
func Reference(t testing.TB) {
	t.Helper()
	assign(t, "reference")
}

func assign(t testing.TB, tier string) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	pc, _, _, _ := runtime.Caller(2)
	caller := runtime.FuncForPC(pc).Name()
	if !slices.Contains(strings.Split(caller, "."), test) {
		t.Fatalf("%s assigns the tier, so make test-%s would not find the test: move the call to %s", caller, tier, test)
	}
	if testing.Short() || !running(tier) {
		t.Skipf("make test-%s runs it", tier)
	}
}

func running(tier string) bool {
	current := os.Getenv("TESTKIT_TIER")
	return current == "" || current == tier
}

// Needs declares that the test uses something that only make test-integration provides. It fails a test
// of any other tier, so that make test never depends on what a machine has installed.
func Needs(t testing.TB, what string) {
	t.Helper()
	if !running("integration") {
		t.Fatalf("the test needs %s, so it must call testkit.Integration", what)
	}
}

// Missing skips the test for lack of a program or a permission. With CI=true it fails instead.
func Missing(t testing.TB, what string) {
	t.Helper()
	Needs(t, what)
	message := "needs " + what
	if os.Getenv("CI") == "true" {
		t.Fatal(message)
	}
	t.Skip(message)
}

// Program returns the path of an installed program, or calls Missing. It also looks in the sbin
// directories, which are not in every user's PATH.
func Program(t testing.TB, name string) string {
	t.Helper()
	Needs(t, name)
	for _, dir := range []string{"", "/usr/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	Missing(t, name+"; see make deps")
	return ""
}
