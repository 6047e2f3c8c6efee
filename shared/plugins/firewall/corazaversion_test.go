package firewall

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// The highest version that any module requires is the one that is linked. After an update of Coraza, run this package's
// integration tests too, and then change testedCoraza.
func TestTestedCorazaIsTheRequiredOne(t *testing.T) {
	found := 0
	for _, pattern := range []string{"go.work", "*/go.mod", "*/*/go.mod"} {
		files, _ := filepath.Glob("../../../" + pattern) // the pattern is valid
		for _, file := range files {
			for line := range strings.Lines(string(must(os.ReadFile(file)))) {
				line, _, _ = strings.Cut(line, "//")
				_, version, namesCoraza := strings.Cut(line, corazaModule+" ")
				if !namesCoraza {
					continue
				}

				found++
				if corazaModule+"@"+strings.TrimSpace(version) != testedCoraza {
					t.Errorf("%s has %q, but testedCoraza is %s: the binaries would run without the screen", file, line, testedCoraza)
				}
			}
		}
	}
	if found == 0 {
		t.Error("no go.mod requires Coraza")
	}
}

func TestOnlyTheTestedCorazaIsRecognized(t *testing.T) {
	_, tested, _ := strings.Cut(testedCoraza, "@")
	linking := func(version string, replacement *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Deps: []*debug.Module{{Path: "example.com/a", Version: tested}, {Path: corazaModule, Version: version, Replace: replacement}}}
	}

	for name, c := range map[string]struct {
		info *debug.BuildInfo
		want bool
	}{
		"tested":      {linking(tested, nil), true},
		"pinned":      {linking("v3.99.0", &debug.Module{Path: corazaModule, Version: tested}), true},
		"newer":       {linking("v3.99.0", nil), false},
		"fork":        {linking(tested, &debug.Module{Path: "example.com/coraza/v3", Version: tested}), false},
		"folder":      {linking(tested, &debug.Module{Path: "../coraza", Version: "(devel)"}), false},
		"no modules":  {&debug.BuildInfo{Path: "example.com/gateway"}, false},
		"no metadata": {nil, false},
	} {
		if got := corazaIn(c.info); (got == testedCoraza) != c.want {
			t.Errorf("%s: corazaIn() = %s, want the tested version: %v", name, got, c.want)
		}
	}
}

// loggingEnv is an Env with a logger of its own.
type loggingEnv struct {
	pdk.Env
	log hclog.Logger
}

func (e loggingEnv) Logger() hclog.Logger { return e.log }

// TestScreenDecidesAsCoraza shows that all decisions stay the same.
func TestUntestedCorazaRunsWithoutTheScreen(t *testing.T) {
	original := linkedCoraza
	linkedCoraza = func() string { return corazaModule + "@v3.99.0" }
	t.Cleanup(func() { linkedCoraza = original })

	var output bytes.Buffer
	log := hclog.New(&hclog.LoggerOptions{Output: &output})
	declaration := *Plugin
	declaration.Build = pdk.Build(func(env pdk.Env, c config) (pdk.Phases, error) {
		p, err := newPlugin(loggingEnv{env, log}, c)
		if err != nil {
			return pdk.Phases{}, err
		}

		if program := must(p.rules.program()); strings.Contains(program.text(program.lastLine), "@screened") {
			t.Error("a rule is screened")
		}
		return pdk.Phases{Access: p.access}, nil
	})

	node := pdktest.NewNode(t)
	for _, settings := range []object{nil, {"anomaly_threshold": 4}} {
		p := pdktest.Build(t, pdktest.Options{Plugin: &declaration, Config: toJSON(settings), Node: node})
		for value, want := range map[string]int{"red shoes": 200, sqlAttack: 403} {
			if r := p.Do(get("/?" + query("q", value))); r.Status != want {
				t.Errorf("%s: got %d, want %d", value, r.Status, want)
			}
		}
	}

	if text := output.String(); strings.Count(text, "[WARN]") != 1 || !strings.Contains(text, "v3.99.0") || !strings.Contains(text, testedCoraza) {
		t.Errorf("got the log %q, want one warning with both versions", text)
	}
}
