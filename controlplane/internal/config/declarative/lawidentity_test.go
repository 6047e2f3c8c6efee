package declarative_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// consumerIDs returns the consumers' IDs by custom_id.
func (g *gateway) consumerIDs() map[string]string {
	ids := map[string]string{}
	for key, o := range g.entities() {
		if id, isConsumer := strings.CutPrefix(key, "consumers "); isConsumer {
			ids[schema.GetString(o, "custom_id")] = id
		}
	}
	return ids
}

// Customers come, go and swap names. A name goes to another customer only with, or after, its owner's rename
// or deletion, because within one edit the name alone would say that the consumer stays.
func TestLawAnIDMeansOneCustomer(t *testing.T) {
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		random := rand.New(rand.NewPCG(o.Seed, 2))
		header := formatLine
		if o.Tag != "" {
			header += "_info: {select_tags: [mine]}\n"
		}

		customerOfID := map[string]string{}
		names := map[string]string{} // of the present customers
		for step := range 40 {
			before := g.consumerIDs()
			customer := fmt.Sprint(random.IntN(5))
			name := []string{"acme", "initech", "globex"}[random.IntN(3)]

			if random.IntN(3) == 0 {
				delete(names, customer)
				if id := before[customer]; id != "" && random.IntN(2) == 0 {
					_, err := g.c.Delete(t.Context(), entity.Consumers, catalog.Key{ID: id}, catalog.Scope{})
					g.check(err)
				}
			} else {
				for other := range names {
					if names[other] == name && other != customer {
						names[other] = fmt.Sprint("renamed", step)
					}
				}
				names[customer] = name
			}

			var list []string
			for customer, name := range names {
				list = append(list, fmt.Sprintf("{username: %s, custom_id: %q}", name, customer))
			}
			g.apply(header + "consumers: [" + strings.Join(list, ", ") + "]")

			for customer, id := range g.consumerIDs() {
				if earlier, used := customerOfID[id]; used && earlier != customer {
					t.Fatalf("step %d: customer %s got the ID of customer %s", step, customer, earlier)
				}
				if before[customer] != "" && before[customer] != id {
					t.Fatalf("step %d: customer %s lost its ID", step, customer)
				}
				customerOfID[id] = customer
			}
		}
	})
}

func TestOutsideKeyDoesNotGoToANamesake(t *testing.T) {
	const document = formatLine + "_info: {select_tags: [mine]}\nconsumers: [{username: %s, custom_id: '%d'}]"
	g := newGateway(t, nil)
	g.apply(fmt.Sprintf(document, "acme", 1))
	_, err := g.c.Insert(t.Context(), configtest.Kinds().ByKind("keyauth_credentials"), schema.Object{"consumer": schema.Object{"id": g.consumerIDs()["1"]}})
	g.check(err)
	g.wantChanges(fmt.Sprintf(document, "initech", 1), "update consumers")
	g.wantChanges(fmt.Sprintf(document, "acme", 2), "create consumers", "delete consumers", "delete keyauth_credentials")

	_, err = g.diff(fmt.Sprintf(document, "acme", 3))
	g.check(err)
	g.wantWarning("without its former custom_id")
}

func TestConsumerWithTwoIdentitiesIsRefused(t *testing.T) {
	g := newGateway(t, nil)
	g.apply(formatLine + "consumers: [{username: ann, custom_id: '1'}, {username: bob}]")
	_, err := g.diff(formatLine + "consumers: [{username: bob, custom_id: '1'}]")
	wantRefusal(t, err, "give the id of the one that stays")
}

func TestReturningCustomerGetsItsID(t *testing.T) {
	const document = formatLine + "consumers: [{username: acme, custom_id: '1'}]"
	g := newGateway(t, nil)
	g.apply(document)
	want := g.consumerIDs()["1"]
	g.apply(formatLine)
	g.apply(document)
	if got := g.consumerIDs()["1"]; got != want {
		t.Errorf("ID = %s, want %s", got, want)
	}
}

func TestDBLessFileAloneDecidesItsIDs(t *testing.T) {
	const document = formatLine + "consumers: [{username: acme, custom_id: '%d'}]"
	g := newGateway(t, nil)
	g.apply(fmt.Sprintf(document, 1))
	want := g.consumerIDs()["1"]
	g.apply(formatLine)
	dbless := declarative.New(declarative.Options{Plugins: plugins.Bundled().Set, Catalog: g.c, Kinds: configtest.Kinds(), DBLess: true})
	_, _, err := dbless.Load(t.Context(), "", g.encode(fmt.Sprintf(document, 2)), "", false)
	g.check(err)
	if got := g.consumerIDs()["2"]; got != want {
		t.Errorf("ID = %s, want %s", got, want)
	}
}

func TestLawPromotionChangesOnlyWhatDiffers(t *testing.T) {
	forEachSeed(t, func(t *testing.T, staging *gateway, o configtest.Options) {
		o.IDs = true
		document := configtest.Generate(t, o)
		delete(document, "basicauth_credentials") // their hashes bind the consumers' IDs
		staging.apply(document)
		dump := staging.dump(o)

		// Production has the same configuration under other IDs.
		production := newGateway(t, nil)
		production.apply(staging.dumpWith(o, bulk.DumpOptions{NoIDs: true}))
		production.wantChanges(dump)
		production.wantWarning("keep their own IDs")

		configtest.List(document, "services")[0]["tags"] = []any{"edited"}
		staging.apply(document)
		production.wantChanges(staging.dump(o), "update services")
	})
}

func TestDumpThatDependsOnAnIDBindsIt(t *testing.T) {
	const document = formatLine + `services: [{name: s, host: h, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%[1]d}]
plugins: [{name: key-auth, config: {anonymous: 2b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%[1]d}}]
consumers:
- {username: c, id: 1b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%[1]d, basicauth_credentials: [{username: u, password: p}]}
- {username: guest, id: 2b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%[1]d}`
	staging := newGateway(t, nil)
	staging.apply(fmt.Sprintf(document, 1))
	production := newGateway(t, nil)
	production.apply(fmt.Sprintf(document, 2))
	production.wantChanges(staging.dump(configtest.Options{}),
		"create consumers", "create consumers", "delete consumers", "delete consumers", "update basicauth_credentials", "update plugins")
}

func TestOldFileThatLiftsAnExpiryWarns(t *testing.T) {
	const document = formatLine + "consumers: [{username: c, keyauth_credentials: [{key: k, %s}]}]"
	for lifting, want := range map[string]bool{"": true, "expires_at: 4000000001": true, "expires_at: 4000000000": false, "ttl: 60": false} {
		g := newGateway(t, nil)
		g.apply(fmt.Sprintf(document, "expires_at: 4000000000"))
		_, err := g.diff(fmt.Sprintf(document, lifting))
		g.check(err)
		if strings.Contains(g.warnings, "expiry") != want {
			t.Errorf("with %q: warnings = %q", lifting, g.warnings)
		}
	}
}

func TestDumpDoesNotTakeOverAnotherCustomer(t *testing.T) {
	const document = formatLine + "consumers: [{username: acme, custom_id: '%[1]d', id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%[1]d}]"
	g := newGateway(t, nil)
	g.apply(fmt.Sprintf(document, 1))
	dump := g.dump(configtest.Options{})
	g.apply(fmt.Sprintf(document, 2))
	g.wantChanges(dump, "create consumers", "delete consumers")
}

func TestIDsBesideADumpKeepTheirMeaning(t *testing.T) {
	const consumer = "consumers: [{username: %s, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%d}]"
	g := newGateway(t, nil)
	g.apply(formatLine + "consumers: [{username: dumped}, {username: written}]")
	dir := t.TempDir()
	g.check(os.WriteFile(filepath.Join(dir, "a.yaml"), fmt.Appendf(nil, formatLine+"_info: {keep_existing_ids: true}\n"+consumer, "dumped", 1), 0o600))
	g.check(os.WriteFile(filepath.Join(dir, "b.yaml"), fmt.Appendf(nil, formatLine+consumer, "written", 2), 0o600))
	files, err := declarative.ReadFiles(t.Context(), []string{dir})
	g.check(err)
	g.wantChanges(string(files.JSON), "create consumers", "delete consumers")
	g.wantWarning(`"written": id: replaces its namesake`)
}

func TestIDThatOnlyTheHistoryKnowsIsRetired(t *testing.T) {
	const document = formatLine + "consumers: [{username: acme, custom_id: '%d'}]"
	g := newGateway(t, nil)
	g.apply(fmt.Sprintf(document, 1))
	first := g.consumerIDs()["1"]
	_, err := g.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Delete("consumers", first) }) // as 0.5.0 did
	g.check(err)

	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = g.c.Run(ctx) })
	testkit.WaitFor(t, "another ID", func() bool {
		p, err := g.diff(fmt.Sprintf(document, 2))
		return err == nil && p.Changes[0].ID != first
	})
	stop()
	wg.Wait()
}

func TestRenameThatDropsAGuardWarns(t *testing.T) {
	const document = formatLine + "services: [{name: %s, host: h, plugins: [%s], routes: [{name: %s, paths: [/], plugins: [%s]}]}]"
	const auth = "{name: key-auth}"
	const forWebSockets = "{name: key-auth, protocols: [ws, wss]}"
	for _, c := range []struct {
		before, after []any
		want          bool
	}{
		{[]any{"a", auth, "r", ""}, []any{"b", "", "r", ""}, true},
		{[]any{"a", auth, "r", ""}, []any{"b", auth, "r", ""}, false},
		{[]any{"a", "", "r", auth}, []any{"a", "", "s", ""}, true},
		{[]any{"a", "", "r", auth}, []any{"a", auth, "s", ""}, false},
		// A config for other traffic neither takes over from a guard, nor hides one.
		{[]any{"a", auth, "r", ""}, []any{"b", forWebSockets, "r", ""}, true},
		{[]any{"a", auth, "r", forWebSockets}, []any{"b", "", "r", forWebSockets}, true},
	} {
		g := newGateway(t, nil)
		g.apply(fmt.Sprintf(document, c.before...))
		_, err := g.diff(fmt.Sprintf(document, c.after...))
		g.check(err)
		if strings.Contains(g.warnings, "no longer pass key-auth") != c.want {
			t.Errorf("from %q to %q: warnings = %q", c.before, c.after, g.warnings)
		}
	}
}

func TestRenamedRouteIsKnownByAnyOfItsPaths(t *testing.T) {
	const document = formatLine + "services: [{name: %s, host: h, plugins: [%s], routes: [{name: %[1]s, paths: [%[3]s]}]}]"
	for paths, want := range map[string]int{"/b, /a": 1, "/a, /b, /c": 1, "/b": 1, "/c": 0} {
		g := newGateway(t, nil)
		g.apply(fmt.Sprintf(document, "guarded", "{name: key-auth}", "/a, /b"))
		_, err := g.diff(fmt.Sprintf(document, "open", "", paths))
		g.check(err)
		if got := strings.Count(g.warnings, "no longer pass key-auth"); got != want {
			t.Errorf("to [%s]: warnings = %q, want %d about key-auth", paths, g.warnings, want)
		}
	}
}
