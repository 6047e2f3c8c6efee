package declarative_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// withKeys returns a document in which the consumer has the given keys.
func withKeys(info, consumer string, keys ...string) string {
	const format = "_format_version: '3.0'\n_info: {%s}\nconsumers: [{username: %s, keyauth_credentials: [%s]}]"
	return fmt.Sprintf(format, info, consumer, strings.Join(keys, ", "))
}

// loaders returns each way to load a file.
func (g *gateway) loaders() []func(document string) error {
	return []func(string) error{
		func(d string) error { g.apply(d); return nil },
		func(d string) error { _, _, err := g.Load(g.context(), "", g.encode(d), "", false); return err },
		func(d string) error { _, err := g.Merge(g.context(), "", g.encode(d), false); return err },
		func(d string) error { _, err := g.Replace(bulk.ForStartupFile(g.context()), g.encode(d)); return err },
	}
}

// wantTimeLeft checks the time until the only entity with an expiry ends. 0 means that there is none that works.
func (g *gateway) wantTimeLeft(want time.Duration) {
	g.t.Helper()
	var got time.Duration
	for key, o := range g.entities() {
		if at, expires := schema.Expiry(o); expires {
			got = max(got, time.Until(at))
		} else if strings.HasPrefix(key, "keyauth_credentials") {
			g.t.Fatalf("%s never expires", key)
		}
	}
	if got != want {
		g.t.Fatalf("time left = %v, want %v", got, want)
	}
}

func (g *gateway) wantExpiries(want int) {
	g.t.Helper()
	g.check(g.store.ViewCached(func(tx store.Tx) error {
		got, err := tx.Count(consumerdata.KindExpiries)
		if got != want {
			g.t.Errorf("the store remembers %d expiries, want %d", got, want)
		}
		return err
	}))
}

func (g *gateway) sweepAfter(d time.Duration) {
	time.Sleep(d)
	g.check(g.c.Expire(g.t.Context()))
}

func TestLawUnchangedEntityKeepsItsFirstExpiry(t *testing.T) {
	const token = `_format_version: '3.0'
consumers: [{username: u, oauth2_credentials: [{name: n, client_id: c, client_secret: s, oauth2_tokens: [{access_token: t, expires_in: 0, ttl: 100}]}]}]`
	documents := []string{
		withKeys("", "u", "{key: k, ttl: 100}"),
		withKeys("", "u", "{ttl: 100}"),
		withKeys("select_tags: [a]", "u", "{key: k, ttl: 100, id: 11111111-1111-4111-8111-111111111111}"),
		token,
	}

	for seed := range 2 * *lawSeeds {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			document := documents[seed%4]
			g := newGateway(t, dialect.All()[0])
			g.setHashing(seed/4%2 == 1)
			end := time.Now().Add(100 * time.Second)

			for range 8 {
				g.check(g.loaders()[random.IntN(4)](document))
				g.wantTimeLeft(max(0, time.Until(end)))

				time.Sleep(30 * time.Second)
				if random.IntN(2) == 0 {
					g.sweepAfter(0)
					g.restart(g.options)
				}
			}
			g.wantExpiries(1)
		})
	}
}

func TestExpiredKeyReturnsOnlyOnPurpose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key = "{key: k, ttl: 100}"
		g := newGateway(t, dialect.All()[0])
		mine := withKeys("select_tags: [a]", "u", key)
		g.apply(mine)
		g.sweepAfter(time.Hour)

		g.wantChanges(mine)
		g.wantWarning("to renew it, set expires_at")
		g.apply(withKeys("select_tags: [b]", "other"))
		g.apply("_format_version: '3.0'\n_info: {skip_consumers: true}")
		g.apply(withKeys("default_lookup_tags: {consumers: [a]}", "third"))
		g.apply(withKeys("select_tags: [a]", "renamed", "{key: k, ttl: 5000, tags: [new]}"))
		g.wantTimeLeft(0)

		g.apply(withKeys("select_tags: [a]", "u", fmt.Sprintf("{key: k, ttl: 100, expires_at: %d}", time.Now().Unix()+600)))
		g.wantTimeLeft(10 * time.Minute)

		g.sweepAfter(time.Hour)
		g.apply(mine)
		g.wantTimeLeft(0)
		g.apply(withKeys("select_tags: [a]", "u")) // a mistake, or a dump
		g.apply(mine)
		g.wantTimeLeft(0)

		g.sweepAfter(367 * 24 * time.Hour)
		g.apply(mine)
		g.wantTimeLeft(0)
		g.apply(withKeys("select_tags: [a]", "u"))
		g.wantExpiries(0)
		g.apply(mine)
		g.wantTimeLeft(100 * time.Second)

		g.apply(withKeys("select_tags: [a]", "u", "{key: k}"))
		g.wantExpiries(0)
	})
}

func TestExportDoesNotRestartATTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGateway(t, dialect.All()[0])
		g.apply(withKeys("", "u", "{key: k, ttl: 100}"))
		export, err := g.Export(t.Context(), "")
		g.check(err)

		for _, want := range []time.Duration{40 * time.Second, 0} {
			time.Sleep(time.Minute)
			other := newGateway(t, dialect.All()[0])
			other.apply(export)
			other.wantTimeLeft(want)
			other.wantExpiries(0)
		}
	})
}
