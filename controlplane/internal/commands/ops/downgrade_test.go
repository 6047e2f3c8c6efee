package ops

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// restoreFixture restores a backup that a release made. Its CA was generated for it.
func (p *testPrefix) restoreFixture(name string) {
	packed, err := os.Open(filepath.Join("testdata", name))
	p.must(err)
	defer func() { _ = packed.Close() }()
	r, err := gzip.NewReader(packed)
	p.must(err)
	content, err := io.ReadAll(r)
	p.must(err)
	file := filepath.Join(p.t.TempDir(), "backup")
	p.must(os.WriteFile(file, content, 0o600))
	p.must(Restore(p.t.Context(), p.s, file, RestoreOptions{}, io.Discard))
}

func (p *testPrefix) wantFormat(want uint32) {
	p.t.Helper()
	v, err := verify(p.t.Context(), p.s, "")
	if err != nil || v.Format.Format != want {
		p.t.Fatalf("the store has %v (%v), want format %d", v.Format, err, want)
	}
}

func (p *testPrefix) wantDowngrade(release, want string, wantFormat uint32) {
	p.t.Helper()
	var out strings.Builder
	if err := Downgrade(p.t.Context(), p.s, release, false, &out); err != nil {
		out.WriteString(err.Error())
	}
	if !strings.Contains(out.String(), want) {
		p.t.Errorf("downgrade to %s: got %q, want %q", release, out.String(), want)
	}
	p.wantFormat(wantFormat)
}

func TestBackupsOfReleasesOpenUnchanged(t *testing.T) {
	for _, c := range []struct {
		file, release, entities string
		format                  uint32
		// releaseBefore lacks the feature.
		releaseBefore, feature string
	}{
		{"format2.db.gz", "0.5.0", " 3 entities", 2, "0.4.0", "plugins:forward-auth.config.policy_only"},
		{"format3.db.gz", "0.8.0", " 2 entities", 3, "0.5.0", "plugins:rate-limiting.config.counted_statuses"},
		{"format4.db.gz", "0.9.0", " 2 entities", 4, "0.8.0", "plugins:firewall"},
		{"format5.db.gz", "0.10.0", " 2 entities", 5, "0.9.0", "plugins:http-log.config.queue.max_senders"},
		{"format6.db.gz", "0.11.0", " 2 entities", 6, "0.10.0", "plugins:request-validator.config.optional_body"},
	} {
		t.Run(c.release, func(t *testing.T) {
			p := newTestPrefix(t)
			p.restoreFixture(c.file)
			_, _, err := p.start()
			p.must(err)

			var out strings.Builder
			p.must(Verify(t.Context(), p.s, "", false, &out))
			if !strings.Contains(out.String(), c.entities) {
				t.Errorf("verify printed %q, want%s", out.String(), c.entities)
			}

			p.wantDowngrade(c.release, "Sluice "+c.release+" can open the store.", c.format)
			p.wantDowngrade(c.releaseBefore, c.feature, c.format)
		})
	}
}

func TestDowngradeReachesEachRelease(t *testing.T) {
	p := newTestPrefix(t)
	put := func(config string) { p.putEntity("plugins", `{"name":"rate-limiting","config":{`+config+`}}`) }
	const feature = `"counted_statuses":["2xx"]`
	put("")
	p.wantFormat(1)
	put(feature)
	p.wantDowngrade("0.11.0", "Sluice 0.11.0 can open the store.", 3)
	p.wantDowngrade("0.10.0", "Sluice 0.10.0 can open the store.", 3)
	p.wantDowngrade("0.9.0", "Sluice 0.9.0 can open the store.", 3)
	p.wantDowngrade("0.8.0", "Sluice 0.8.0 can open the store.", 3)
	p.wantDowngrade("0.7.0", "Sluice 0.7.0 can open the store.", 3)
	p.wantDowngrade("0.6.0", "Sluice 0.6.0 can open the store.", 3)
	p.wantDowngrade("0.5.0", "plugins:rate-limiting.config.counted_statuses", 3)
	p.wantDowngrade("0.4.0", "plugins:rate-limiting.config.counted_statuses", 3)
	put("")
	p.wantDowngrade("0.3.0", `--to: got "0.3.0", expected one of 0.4.0, 0.5.0, 0.6.0, 0.7.0, 0.8.0, 0.9.0, 0.10.0, 0.11.0`, 3)
	p.wantDowngrade("0.5.0", "Deleted the history. Sluice 0.5.0", 2)
	p.wantDowngrade("0.4.0", "Deleted the history. Sluice 0.4.0", 1)
	put(feature)
	put("")
	p.wantDowngrade("0.4.0", "Deleted the history. Sluice 0.4.0", 1)
}

func (p *testPrefix) putEntity(kind, body string) {
	p.must(withStore(p.t.Context(), p.s, func(st, _ store.Store) error {
		_, err := st.Update(p.t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put(kind, "a", []byte(body), nil) })
		return err
	}))
}

func TestDowngradeSaysHowToRemoveEachFeature(t *testing.T) {
	const caution = " If it restricts access, replace that restriction first, or requests that are refused now will pass."
	for _, c := range []struct{ release, plugin, want string }{
		{
			"0.9.0", `{"name":"firewall","config":{"exclusions":[{"rule":942100,"path":"/files/*"}]}}`,
			"plugins:firewall.config.exclusions.path: Delete each exclusion that has a path. Without its path, it would apply to every path.",
		},
		{"0.9.0", `{"name":"firewall","config":{"graphql_paths":[]}}`, "plugins:firewall.config.graphql_paths: Set the field to null." + caution},
		{"0.9.0", `{"name":"http-log","config":{"queue":{"max_senders":1}}}`, "plugins:http-log.config.queue.max_senders: Set the field to null."},
		{"0.9.0", `{"name":"acme","config":{"storage":"shm"}}`, "plugins:acme.config.storage(extended): Set the field to kong."},
		{"0.8.0", `{"name":"firewall"}`, "plugins:firewall: Delete the entity." + caution},
		{"0.8.0", `{"name":"cors","condition":"net.src.country == 'DE'"}`, "(extended): Give the field a value that the release knows." + caution},
	} {
		p := newTestPrefix(t)
		p.putEntity("plugins", c.plugin)
		err := Downgrade(t.Context(), p.s, c.release, true, io.Discard)
		if err == nil || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("downgrade of %s to %s: got %v, want an error that ends in %q", c.plugin, c.release, err, c.want)
		}
	}
}

func TestDowngradeNamesTheSecretsThatDataPlanesNeed(t *testing.T) {
	p := newTestPrefix(t)
	const config = `"config":{"storage":"kong","eab_hmac_key":"{vault://env/eab}"}`
	p.putEntity("plugins", `{"id":"a","name":"acme",`+config+`}`)
	p.wantDowngrade("0.10.0", "Sluice 0.10.0 can open the store.", 1)
	p.wantDowngrade("0.9.0", "Sluice 0.9.0 can open the store, but it reads these secrets only on the data planes.", 1)
	p.wantDowngrade("0.8.0", "plugin acme a: {vault://env/eab}", 1)

	p.putEntity("plugins", `{"id":"a","name":"acme","enabled":false,`+config+`}`)
	p.wantDowngrade("0.9.0", "Sluice 0.9.0 can open the store.", 1)
	p.putEntity("plugins", `{"id":"a","name":"session","config":{"secret":"{vault://env/session}"}}`)
	p.wantDowngrade("0.9.0", "Sluice 0.9.0 can open the store.", 1)
}
