package vocabulary

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var record = flag.Bool("record", false, "write the vocabulary of the working tree as that of the last release")

// recordedAt is the commit at which lastrelease.gz was written.
const recordedAt = "c47c2e0a"

func stored() Set { return Stored(kindsOf(plugins.Bundled()), plugins.Bundled().Names()) }

func TestLastRelease(t *testing.T) {
	if *record {
		if err := atomicfile.Write("lastrelease.gz", stored().Encode(), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(makefile), "\nLAST_RELEASE ?= "+recordedAt+"\n") {
		t.Errorf("LAST_RELEASE in the Makefile is not %s. At the release's commit, run "+
			"go test ./shared/cluster/vocabulary -run TestLastRelease -record, and update recordedAt, LastRelease and LastReleaseFormat", recordedAt)
	}
}

// A field that the last release lacks needs the current format, without any other change.
func TestNewFieldNeedsCurrentFormat(t *testing.T) {
	released := stored()
	delete(released, "routes.fallback")

	need := newDetector(plugins.Bundled(), released).ToStore("routes", []byte(`{"fallback":true}`))
	if need.Format != CurrentFormat {
		t.Errorf("ToStore() = %v, want format %d", need, CurrentFormat)
	}
}

// A release refuses to edit an entity with an unknown field, also inside a record that it does not support.
func TestNewMemberOfUnsupportedRecordNeedsCurrentFormat(t *testing.T) {
	const member = "plugins:opentelemetry.config.metrics.push_interval"
	released := stored()
	delete(released, member+defaultOnly)
	d := newDetector(plugins.Bundled(), released)

	with := []byte(`{"name":"opentelemetry","config":{"metrics":{"push_interval":60}}}`)
	if need := d.ToStore("plugins", with); need.Format != CurrentFormat || !slices.Equal(need.Features, []string{member}) {
		t.Errorf("ToStore() = %v, want format %d for %s", need, CurrentFormat, member)
	}
	if need := d.ToServe("plugins", "id", with); need.Format != 0 {
		t.Errorf("ToServe() = %v, want no need", need)
	}
	without := []byte(`{"name":"opentelemetry","tags":["push_interval"],"config":{"metrics":{"enable_ai_metrics":false}}}`)
	if need := d.ToStore("plugins", without); need.Format != 0 {
		t.Errorf("without the member, ToStore() = %v, want no need", need)
	}
}

// A new field that is stored unasked would keep every deployment from rolling back.
func TestNewFieldsAreStoredOnlyIfGiven(t *testing.T) {
	d := NewDetector(plugins.Bundled())
	eachStored(d.kinds, plugins.Bundled().Names(), func(term string, f *schema.Field) {
		isNew := d.newer[strings.TrimSuffix(term, defaultOnly)+defaultOnly]
		if isNew && !f.Extra {
			t.Errorf("%s is new, and is stored even if it is not given: declare it with AsExtra", term)
		}
	})
}

func TestEverySubschemaIsListed(t *testing.T) {
	for _, def := range kindsOf(plugins.Bundled()).All() {
		listed := slices.Contains([]string{"plugins", "vaults", "partials", "routes"}, def.Kind()) // those of routes add no field
		if def.Schema.Subschema != nil && !listed {
			t.Errorf("eachStored does not list the subschemas of %s", def.Kind())
		}
		if def.Kind() == "partials" && !strings.HasSuffix(def.Schema.SubschemaError, ": "+strings.Join(partialTypes, ", ")) {
			t.Errorf("partialTypes = %v, but the schema says %q", partialTypes, def.Schema.SubschemaError)
		}
	}
}

func TestDetector(t *testing.T) {
	// The release lacks these terms and all below them.
	missing := []string{
		"listeners", "plugins:acl", "partials:redis-ee", "workspaces.comment", "routes.protocols=ws", "routes.fallback",
		"keyauth_credentials.expires_at", "plugins:cors.config.credentials", "routes.filters.request_headers.set.value", "services.retries",
	}

	released := stored()
	for _, gone := range missing {
		if !released[gone] {
			t.Fatalf("%s is not a term", gone)
		}
		for term := range released {
			if term == gone || strings.HasPrefix(term, gone+".") {
				delete(released, term)
			}
		}
	}
	released["services.retries"+defaultOnly] = true

	d := newDetector(plugins.Bundled(), released)
	const current = CurrentFormat
	for _, tc := range []struct {
		kind, body   string
		store, serve uint32
		features     string
	}{
		{"routes", `{"protocols":["http"],"name":"ws fallback"}`, 0, 0, ""},
		{"routes", `{"protocols":["ws"]}`, current, current, "routes.protocols=ws"},
		{"routes", `{"protocols":["ws"],"fallback":true}`, current, current, "routes.fallback routes.protocols=ws"},
		{"routes", `{"filters":{"request_headers":{"set":[{"value":"b"}]}}}`, current, current, "routes.filters.request_headers.set.value"},
		{"listeners", `{}`, current, current, "listeners"},
		{"workspaces", `{"comment":"a"}`, current, current, "workspaces.comment"},
		{"partials", `{"type":"redis-ee"}`, current, current, "partials:redis-ee"},
		{"keyauth_credentials", `{"expires_at":1}`, current, current, "keyauth_credentials.expires_at"},
		{"services", `{"retries":5}`, 0, 0, ""},
		{"services", `{"retries":1}`, current, current, "services.retries"},
		{"plugins", `{"name":"acl","enabled":false}`, current, current, "plugins:acl"},
		{"plugins", `{"name":"cors","config":{"credentials":false}}`, current, 0, "plugins:cors.config.credentials"},
		{"plugins", `{"name":"custom-acl","config":{"credentials":true}}`, 0, 0, ""},
		{"custom_credentials", `{}`, 0, 0, ""},
	} {
		got := d.ToStore(tc.kind, []byte(tc.body))
		if got.Format != tc.store || strings.Join(got.Features, " ") != tc.features {
			t.Errorf("ToStore(%s, %s) = %v, want format %d for %q", tc.kind, tc.body, got, tc.store, tc.features)
		}
		for kind, id := range map[string]string{tc.kind: "id", "rollout_stable": tc.kind + "/id"} {
			if got := d.ToServe(kind, id, []byte(tc.body)); got.Format != tc.serve {
				t.Errorf("ToServe(%s, %s, %s) = %v, want format %d", kind, id, tc.body, got, tc.serve)
			}
		}
	}
}

// A control plane of the last release refuses a field's newer values while a node lacks its extended term.
func TestNodesReportTheExtendedTermsOfTheLastRelease(t *testing.T) {
	reported := Of(kindsOf(plugins.Bundled()), plugins.Bundled().Names())
	for term := range Released() {
		if field, isExtended := ExtendedField(term); isExtended && reported[field] && !reported[term] {
			t.Errorf("nodes do not report %s", term)
		}
	}
}

func BenchmarkNewDetector(b *testing.B) {
	for b.Loop() {
		NewDetector(plugins.Bundled())
	}
}
