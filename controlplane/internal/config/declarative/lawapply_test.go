package declarative_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const formatLine = "_format_version: '3.0'\n"

func wantRefusal(t *testing.T, err error, want string) {
	t.Helper()
	got := fmt.Sprint(err)
	if invalid, ok := errors.AsType[*declarative.Error](err); ok {
		got = strings.Join(invalid.Lines, "\n")
	}
	if !strings.Contains(got, want) {
		t.Errorf("error = %s, want %q in it", got, want)
	}
}

// rename replaces a name in the entity that has it, and in all references.
func rename(document schema.Object, kind, from, to string) {
	for _, def := range configtest.Kinds().All() {
		for _, e := range configtest.List(document, def.Kind()) {
			for _, f := range def.Schema.Fields {
				isName := def.Kind() == kind && f.Name == def.Schema.EndpointKey
				if (isName || f.Reference == kind) && e[f.Name] == from {
					e[f.Name] = to
				}
			}
		}
	}
}

func TestLawApplyChangesOnlyWhatTheFileChanged(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		random := rand.New(rand.NewPCG(o.Seed, 1))
		o.IDs = o.Seed%3 == 0
		document := configtest.Generate(t, o)
		expired := schema.Object{"consumer": "bob", "key": "expired", "expires_at": 1}
		document["keyauth_credentials"] = append(document["keyauth_credentials"].([]any), expired)
		g.apply(document)
		g.check(g.c.Expire(t.Context()))

		for _, def := range configtest.Kinds().All() {
			list, _ := document[def.Kind()].([]any)
			random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
			for _, e := range configtest.List(document, def.Kind()) {
				if e["created_at"] != nil {
					delete(e, "id")
					delete(e, "created_at")
				}
			}
		}
		g.wantChanges(document)

		var want []string
		for _, def := range configtest.Kinds().All() {
			for _, e := range configtest.List(document, def.Kind()) {
				if def.Schema.Field("tags") != nil && e["key"] != "expired" && random.IntN(2) == 0 {
					e["tags"] = []any{"edited"}
					want = append(want, "update "+def.Kind())
				}
			}
		}
		slices.Sort(want)
		g.wantChanges(document, want...)

		rename(document, "consumers", "alice", "alicia")
		for kind, name := range map[string]string{"routes": "orders", "services": "shop"} {
			list := configtest.List(document, kind)
			list[slices.IndexFunc(list, func(e schema.Object) bool { return e["name"] == name })]["id"] = g.idOf(kind, name)
			rename(document, kind, name, "new-"+name)
		}
		g.wantChanges(document, "update consumers", "update routes", "update services")

		// A newcomer with a former name gets nothing of its former owner.
		document["consumers"] = slices.Insert(document["consumers"].([]any), 0, any(schema.Object{"username": "alice"}))
		g.wantChanges(document, "create consumers")
	})
}

func TestParentWithoutNameKeepsItsID(t *testing.T) {
	g := newGateway(t, nil)
	const document = formatLine + `
consumers: [{custom_id: "7", tags: [%[1]s], jwt_secrets: [{key: k}]}]
services: [{url: "http://h", tags: [%[1]s], routes: [{paths: [/a], plugins: [{name: oauth2, config: {enable_client_credentials: true}}]}]}]`
	g.apply(fmt.Sprintf(document, "a"))
	g.wantChanges(fmt.Sprintf(document, "b"), "update consumers", "update services")
}

func TestRenameKeepsUntaggedChildren(t *testing.T) {
	const selected = formatLine + "_info: {select_tags: [mine]}\n"
	g := newGateway(t, nil)
	g.apply(formatLine + "routes: [{name: old, paths: [/a], tags: [mine], plugins: [{name: key-auth}]}]")
	g.dump(configtest.Options{Tag: "mine"})
	g.wantWarning(`plugins "key-auth"`)

	_, err := g.diff(selected + "routes: [{name: new, paths: [/a]}]")
	wantRefusal(t, err, `plugins "key-auth"`)
	g.wantChanges(selected+"routes: [{id: "+g.idOf("routes", "old")+", name: new, paths: [/a]}]", "update routes")
	g.wantWarning(`plugins "key-auth"`)

	g.wantChanges(selected+"routes: []", "delete plugins", "delete routes")
	g.wantWarning("is deleted with")
}

func TestTrafficDoesNotLeaveOutsidePluginsBehind(t *testing.T) {
	const id = "0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a01"
	for _, info := range []string{"select_tags: [mine]", "skip_consumers: true"} {
		g := newGateway(t, nil)
		g.apply(formatLine + `consumers: [{username: c}]
services: [{name: s, host: s, tags: [mine]}, {name: t, host: t, tags: [mine]}]
routes: [{id: ` + id + `, name: r, service: s, paths: [/a], tags: [mine]}]
plugins: [{name: request-termination, consumer: c, route: r}, {name: request-termination, consumer: c, service: s}]`)
		header := formatLine + "_info: {" + info + "}\nservices:\n- {name: t, host: t, tags: [mine]}\n"
		_, err := g.diff(header + "routes: [{name: r, service: t, paths: [/a]}]")
		wantRefusal(t, err, "but not its routes")

		takeover := header + "- {name: s, host: s, tags: [mine], routes: [{name: r, paths: [/b]}, {name: v1, paths: [/a], %s}]}"
		_, err = g.diff(fmt.Sprintf(takeover, ""))
		wantRefusal(t, err, "another route takes the conditions")
		g.wantChanges(fmt.Sprintf(takeover, "id: "+id), "create routes", "update routes")
	}
}
