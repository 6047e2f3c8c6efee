package plan_test

import (
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// fakeSecrets is an in-memory plan.Secrets.
type fakeSecrets struct {
	mu     sync.Mutex
	values map[string]string
	vaults map[string]string // prefix to name
	kept   map[string]bool
}

func (s *fakeSecrets) Use(reference string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.values[reference]; ok {
		return v, nil
	}
	return "", errors.New("no value found")
}

func (s *fakeSecrets) Configure(vaults map[string]*entity.Vault) map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed, now := map[string]bool{}, map[string]string{}
	for prefix, v := range vaults {
		now[prefix] = v.Name
	}
	for prefix, name := range now {
		changed[prefix] = s.vaults[prefix] != name
	}
	maps.DeleteFunc(changed, func(_ string, v bool) bool { return !v })
	s.vaults = now
	return changed
}

func (s *fakeSecrets) Keep(references map[string]bool) { s.kept = references }

func (s *fakeSecrets) Recheck([]string) {}

// newSecretBuilder returns a builder with a plugin that records each config it is built with.
func newSecretBuilder(t *testing.T, s *fakeSecrets) (b *plan.Builder, built *[]string) {
	built = new([]string)
	p := &pdk.Plugin{
		Name: "teller",
		Schema: &schema.Schema{Name: "teller", Fields: []schema.Field{
			schema.ProtocolsHTTP(),
			schema.PluginConfig(schema.Field{Name: "secret", Type: schema.String, Referenceable: true}, schema.Field{Name: "open", Type: schema.String}),
		}},
		Build: func(_ pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
			var c struct{ Secret, Open string }
			if err := json.Unmarshal(raw, &c); err != nil {
				return pdk.Phases{}, err
			}
			if c.Secret == "" || c.Secret == "bad" {
				return pdk.Phases{}, errors.New("the secret does not work")
			}
			*built = append(*built, c.Open+":"+c.Secret)
			return pdk.Phases{Access: func(*pdk.Exchange) error { return nil }}, nil
		},
	}

	registry := plugins.NewRegistry([]*pdk.Plugin{p})
	host := pluginhost.New(pluginhost.Options{})
	names := balancer.New(balancer.Options{})
	t.Cleanup(func() {
		names.Close()
		if err := host.Close(); err != nil {
			t.Error(err)
		}
	})

	return plan.New(plan.Options{
		Bundled: plugins.Bundled().Set,
		Kinds:   entity.NewKinds(entity.Options{Plugins: registry.Schema}), Host: host, Balancer: names, Secrets: s,
		Plugin: func(name string) (*pdk.Plugin, bool) { p := registry.ByName(name); return p, p != nil },
	}), built
}

func TestSecrets(t *testing.T) {
	const one, two = "{vault://env/one}", "{vault://my/two}"
	s := &fakeSecrets{values: map[string]string{one: "s1"}}
	b, built := newSecretBuilder(t, s)

	apply := func(changes ...config.Change) ([]config.EntityError, error) {
		t.Helper()
		return b.Apply(t.Context(), config.Update{Changes: changes})
	}

	must := func(want string, changes ...config.Change) {
		t.Helper()
		*built = nil
		if errs, err := apply(changes...); err != nil {
			t.Fatal(err, errs)
		}
		if got := strings.Join(*built, " "); got != want {
			t.Errorf("built %q, want %q", got, want)
		}
	}

	refresh := func(want string, references ...string) error {
		t.Helper()
		*built = nil
		set := map[string]bool{}
		for _, r := range references {
			set[r] = true
		}
		err := b.Refresh(t.Context(), set)
		if got := strings.Join(*built, " "); got != want {
			t.Errorf("built %q, want %q", got, want)
		}
		return err
	}

	teller := func(id, secret string) config.Change {
		return put("plugins", id, object{"name": "teller", "config": object{"secret": secret, "open": "{vault://env/one}" + id}})
	}

	must("{vault://env/one}a:s1", teller("a", one))
	must("{vault://env/one}b:plain", teller("b", "plain"))

	// A missing secret affects only the plugin that refers to it.
	must("", teller("c", two))
	if !s.kept[one] || !s.kept[two] {
		t.Errorf("kept %v", s.kept)
	}
	// Adding the vault resolves the secret, and rebuilds only the entities that refer to it.
	s.values[two] = "s2"
	must("{vault://env/one}c:s2", put("vaults", "v", object{"prefix": "my", "name": "env", "config": object{}}))

	// Rotation rebuilds only the entities that refer to the secret.
	s.values[one] = "s1b"
	if err := refresh("{vault://env/one}a:s1b", one); err != nil {
		t.Error(err)
	}
	if err := refresh("", "{vault://env/other}"); err != nil {
		t.Error(err)
	}

	// If the secret's new value is invalid, the previous config stays active.
	s.values[one] = "bad"
	if err := refresh("", one); err != nil || len(b.Current().Configs("teller")) != 3 {
		t.Errorf("got %v", err)
	}

	// Deleting the secret makes the plugin fail.
	delete(s.values, one)
	if err := refresh("", one); err != nil {
		t.Error(err)
	}

	// The references of deleted entities are released.
	if errs, err := apply(remove("plugins", "a"), remove("plugins", "c")); err != nil {
		t.Fatal(err, errs)
	}
	if len(s.kept) != 0 {
		t.Errorf("kept %v", s.kept)
	}
}

func TestPluginWithoutItsSecretIsHeldBack(t *testing.T) {
	const empty, none = "{vault://env/empty}", "{vault://env/none}"
	for _, reference := range []string{empty, none} {
		b, _ := newSecretBuilder(t, &fakeSecrets{values: map[string]string{empty: ""}})
		_, err := b.Apply(t.Context(), config.Update{Changes: []config.Change{
			put("plugins", "a", object{"name": "teller", "config": object{"secret": reference}}),
		}})
		if err != nil {
			t.Fatal(err)
		}
		if held, _ := b.HeldBack(); held.Unready == nil || !strings.Contains(held.Unready.Message, reference) {
			t.Errorf("%s: held back: %+v", reference, held)
		}
	}
}

func TestCertificateWithoutItsSecret(t *testing.T) {
	s := &fakeSecrets{values: map[string]string{}}
	b, _ := newSecretBuilder(t, s)
	_, err := b.Apply(t.Context(), config.Update{Changes: []config.Change{
		put("certificates", "c", object{"cert": "{vault://env/cert}", "key": "{vault://env/key}"}),
		put("snis", "s", object{"name": "a.test", "certificate": ref("c")}),
	}})
	if err != nil {
		t.Errorf("a missing certificate refuses the configuration: %v", err)
	}
}
