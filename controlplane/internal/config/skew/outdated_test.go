package skew

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func kindsOf(enabled *pluginset.Set, flavor entity.Flavor) *entity.Kinds {
	return entity.NewKinds(entity.Options{Flavor: flavor, Plugins: enabled.Schema, PartialSlots: enabled.PartialSlots(), Extra: enabled.Entities()})
}

// buildOf returns what a node reports that has the terms, and runs the enabled plugins.
func buildOf(terms vocabulary.Set, enabled []string) Build {
	b := Build{Plugins: map[string][]byte{}, Vocabulary: terms.Encode()}
	for _, name := range enabled {
		b.Plugins[name] = nil
	}
	return b
}

// releaseBuild returns what a node reports, given what its release can store.
func releaseBuild(stored vocabulary.Set, enabled []string) Build {
	terms := maps.Clone(stored)
	maps.DeleteFunc(terms, func(term string, _ bool) bool {
		subject, field, _ := strings.Cut(term, ".")
		plugin, isPlugin := strings.CutPrefix(subject, "plugins:")
		isDisabled := isPlugin && field != "" && !slices.Contains(enabled, plugin)
		return isDisabled || strings.HasSuffix(term, "?")
	})
	return buildOf(terms, enabled)
}

func recordedRelease(t *testing.T, release string) vocabulary.Set {
	t.Helper()
	data, err := os.ReadFile("testdata/vocabularies/" + release + ".gz")
	if err != nil {
		t.Fatal(err)
	}
	terms, err := vocabulary.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	return terms
}

func TestOlderReleasesAreOutdated(t *testing.T) {
	t.Parallel()
	bundled := plugins.Bundled().Set
	// The control plane's own list of plugins makes no difference.
	for _, enabled := range []*pluginset.Set{bundled, bundled.Select(nil)} {
		c := NewChecker(kindsOf(enabled, ""), enabled)
		if _, err := c.Compare(Build{}); !errors.Is(err, ErrOutdated) {
			t.Errorf("Compare(no vocabulary) = %v, want ErrOutdated", err)
		}

		for _, tc := range []struct {
			release string
			plugins []string
			want    error
		}{
			{"0.4.0", bundled.Names(), ErrOutdated},
			{"0.5.0", bundled.Names(), ErrOutdated},
			{"0.8.0", bundled.Names(), ErrOutdated},
			{"0.9.0", bundled.Names(), ErrOutdated},
			{"0.10.0", bundled.Names(), ErrOutdated},
			{"0.4.0", nil, ErrOutdated},
			{"0.5.0", nil, ErrOutdated},
			{"0.8.0", nil, ErrOutdated},
			{"0.9.0", []string{"http-log"}, ErrOutdated},
			{"0.10.0", []string{"cors"}, ErrOutdated},
			{"0.10.0", []string{"acme"}, ErrOutdated},
			{"0.10.0", []string{"oas-validation"}, ErrOutdated},
			// These report what a node of the last release can report too.
			{"0.9.0", []string{"key-auth"}, nil},
			{"0.10.0", []string{"key-auth", "request-validator"}, nil},
			{"0.11.0", bundled.Names(), nil},
		} {
			if _, err := c.Compare(releaseBuild(recordedRelease(t, tc.release), tc.plugins)); !errors.Is(err, tc.want) {
				t.Errorf("Compare(%s with %v) = %v, want %v", tc.release, tc.plugins, err, tc.want)
			}
		}
	}
}

// customPlugin has a name that is not reserved, and none of the fields of a bundled plugin with that name.
func customPlugin(name string) *pdk.Plugin {
	config := schema.PluginConfig(schema.Field{Name: "own", Type: schema.String})
	return &pdk.Plugin{Name: name, Schema: &schema.Schema{Name: name, Fields: []schema.Field{config}}}
}

func TestNoChoiceOfPluginsMakesANodeOutdated(t *testing.T) {
	t.Parallel()
	bundled := plugins.Bundled().Set
	released := vocabulary.Released()
	checkers := []*Checker{NewChecker(kindsOf(bundled, ""), bundled), NewChecker(kindsOf(bundled, entity.Expressions), bundled)}
	random := rand.New(rand.NewPCG(1, 2))

	for round := range 22 {
		percent := round % 11 * 10
		mayReplace := round > 10
		list := []*pdk.Plugin{customPlugin("custom")}
		for _, p := range bundled.Ordered() {
			switch {
			case random.IntN(100) >= percent:
			case mayReplace && !pluginset.IsReserved(p.Name):
				list = append(list, customPlugin(p.Name))
			default:
				list = append(list, p)
			}
		}

		enabled := bundled.Select(list)
		names := enabled.Names()
		for version, b := range map[string]Build{
			"this version":         buildOf(vocabulary.OfNode(kindsOf(enabled, ""), names, bundled.Names()), names),
			vocabulary.LastRelease: releaseBuild(released, names),
		} {
			for _, c := range checkers {
				if _, err := c.Compare(b); err != nil {
					t.Errorf("Compare(%s with %v) = %v, want no error", version, names, err)
				}
			}
		}
	}
}
