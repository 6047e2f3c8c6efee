package testkit_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// recorder is a test that records how it ends.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) end(outcome string) {
	r.outcome = outcome
	runtime.Goexit()
}

func (r *recorder) Fatal(args ...any)                 { r.end("failed: " + fmt.Sprint(args...)) }
func (r *recorder) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }
func (r *recorder) Skip(args ...any)                  { r.end("skipped: " + fmt.Sprint(args...)) }
func (r *recorder) Skipf(format string, args ...any)  { r.Skip(fmt.Sprintf(format, args...)) }

func wantOutcome(t *testing.T, want string, test func(testing.TB)) {
	t.Helper()
	r := &recorder{TB: t, outcome: "passed"}
	var running sync.WaitGroup
	running.Go(func() { test(r) })
	running.Wait()
	if !strings.Contains(r.outcome, want) {
		t.Errorf("got %q, want %q", r.outcome, want)
	}
}

func TestProgram(t *testing.T) {
	for _, test := range []struct{ tier, ci, program, want string }{
		{"integration", "true", "sh", "passed"},
		{"", "", "sh", "passed"},
		{"integration", "", "absent-program", "skipped: needs absent-program"},
		{"integration", "true", "absent-program", "failed: needs absent-program"},
		{"quick", "", "sh", "failed: the test needs sh"},
	} {
		t.Setenv("TESTKIT_TIER", test.tier)
		t.Setenv("CI", test.ci)
		wantOutcome(t, test.want, func(t testing.TB) { testkit.Program(t, test.program) })
	}
}

func assignInHelper(t testing.TB) { testkit.Integration(t) }

func TestTierAssignment(t *testing.T) {
	t.Setenv("TESTKIT_TIER", "quick")
	wantOutcome(t, "skipped: make test-integration runs it", func(t testing.TB) { testkit.Integration(t) })
	wantOutcome(t, "move the call to TestTierAssignment", assignInHelper)
}

func TestEventually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		testkit.WaitFor(t, "the third call", func() bool {
			calls++
			return calls == 3
		})
		wantOutcome(t, "failed: after 30s: not yet", func(t testing.TB) {
			testkit.Eventually(t, func() error { return errors.New("not yet") })
		})
	})
}
