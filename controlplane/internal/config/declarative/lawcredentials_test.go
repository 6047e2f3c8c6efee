package declarative_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// withSecrets returns a copy of a document in which each kind's first credential has another secret. It also
// returns the secrets' fields by kind.
func withSecrets(document schema.Object, secret any) (schema.Object, map[string]string) {
	document = schema.Clone(document)
	fields := map[string]string{}
	for _, def := range configtest.Kinds().All() {
		owner := def.Schema.Field("consumer")
		for _, f := range def.Schema.Fields {
			isSecret := f.Type == schema.String && f.Visibility != schema.Public && !f.UUID && (f.Auto || f.Encrypted)
			if owner == nil || !owner.Required || !isSecret {
				continue
			}
			e := configtest.List(document, def.Kind())[0]
			e[f.Name] = secret
			delete(e, "algorithm") // the defaults use the secret
			delete(e, "client_type")
			fields[def.Kind()] = f.Name
		}
	}
	return document, fields
}

func TestLawCredentialsAreNotHarmedByAccident(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		o.IDs = o.Seed%3 == 0
		document, fields := withSecrets(configtest.Generate(t, o), "first-secret")
		if len(fields) < 5 {
			t.Fatalf("found the secrets %v, want at least 5", fields)
		}
		wantEach := func(lines, text string) {
			t.Helper()
			for kind := range fields {
				_, after, _ := strings.Cut(lines, kind+"[1]")
				if line, _, _ := strings.Cut(after, "\n"); !strings.Contains(line, text) || strings.Contains(line, "first-secret") {
					t.Errorf("%s: got %q, want %q and no secret", kind, line, text)
				}
			}
		}
		g.apply(document)
		for secret, want := range map[any]string{nil: "", "": "", "{vault://env/x}": "vault reference", "a {vault://env/x}": "vault reference"} {
			harmful, _ := withSecrets(document, secret)
			_, err := g.diff(harmful)
			for kind, field := range fields {
				wantRefusal(t, err, kind+"[1]")
				wantRefusal(t, err, field+": "+want)
			}
		}

		rotated, _ := withSecrets(document, "${SECRET}")
		g.apply(rotated)
		wantEach(g.warnings, "${SECRET} is not expanded")

		revoked := schema.Clone(document)
		for kind := range fields {
			revoked[kind] = revoked[kind].([]any)[1:]
		}
		g.apply(revoked)
		_, err := g.diff(document)
		g.check(err)
		wantEach(g.warnings, "revoked in revision")
	})
}

func TestOnlyReturningAccessIsCalledRevoked(t *testing.T) {
	const consumer = formatLine + "consumers: [{username: c, %s}]"
	for _, c := range []struct {
		first, second, third string
		want                 bool
	}{
		{"keyauth_credentials: [{key: a}]", "keyauth_credentials: [{key: b}]", "keyauth_credentials: [{key: a}]", true},
		{"keyauth_credentials: [{key: a}]", "", "keyauth_credentials: [{key: b}]", false},
		{
			"keyauth_credentials: [{key: a}]",
			"keyauth_credentials: [{key: a, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a01}]",
			"keyauth_credentials: [{key: a, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a02}]",
			false,
		},
		{"jwt_secrets: [{key: k, secret: a}]", "jwt_secrets: [{key: k, secret: b}]", "jwt_secrets: [{key: k, secret: a}]", true},
		{"jwt_secrets: [{key: k, secret: a}]", "", "jwt_secrets: [{key: k, secret: b}]", false},
		{
			"basicauth_credentials: [{username: u, password: a}]",
			"basicauth_credentials: [{username: u, password: b}]",
			"basicauth_credentials: [{username: u, password: a}]",
			true,
		},
		{"basicauth_credentials: [{username: u, password: a}]", "", "basicauth_credentials: [{username: u, password: b}]", false},
		{"acls: [{group: admin}]", "", "acls: [{group: admin}]", true},
	} {
		g := newGateway(t, nil)
		g.apply(fmt.Sprintf(consumer, c.first))
		g.apply(fmt.Sprintf(consumer, c.second))
		for workspace, want := range map[string]bool{"default": c.want, "other": false} {
			_, err := g.diff(fmt.Sprintf(consumer, c.third) + "\n_workspace: " + workspace)
			g.check(err)
			if strings.Contains(g.warnings, "brings back") != want {
				t.Errorf("%+v in workspace %s: warnings = %q", c, workspace, g.warnings)
			}
		}
	}
}

func TestUnusedSecretsMayBeNull(t *testing.T) {
	newGateway(t, nil).wantChanges(formatLine+`consumers:
- username: c
  jwt_secrets: [{key: k, algorithm: ES256, secret: null}]
  oauth2_credentials: [{name: app, client_type: public, client_secret: null}]`, "create consumers", "create jwt_secrets", "create oauth2_credentials")
}

func TestExpiryMustBeANumber(t *testing.T) {
	_, err := newGateway(t, nil).diff(formatLine + "consumers: [{username: c, keyauth_credentials: [{key: k, expires_at: '2099-01-01'}]}]")
	wantRefusal(t, err, "expires_at: expected a time in Unix seconds")
}

func TestLawSkippedConsumersAreLeftAlone(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		document := configtest.Generate(t, o)
		g.apply(document)
		dump := g.dumpWith(o, bulk.DumpOptions{Selection: bulk.Selection{SkipConsumers: true}})
		if leak := regexp.MustCompile(`alice-|\bbob\b|(username|consumer): alice|(name|consumer_group): gold`).FindString(dump); leak != "" {
			t.Errorf("the dump contains %q", leak)
		}
		g.wantChanges(dump)

		restored := newGateway(t, nil)
		restored.apply(dump)
		rotated, _ := withSecrets(document, "other")
		rotated["_info"] = schema.Object{"skip_consumers": true, "select_tags": schema.Get(document, "_info.select_tags")}
		g.wantChanges(rotated)
		g.wantWarning("4 of the document's consumers are ignored")

		// The dump lacks nothing else.
		for _, c := range restored.apply(g.dump(o)).Changes {
			if !strings.HasPrefix(c.Kind, "consumer") && !regexp.MustCompile(`"consumer(_group)?":\{`).Match(c.Body) {
				t.Errorf("the dump lacks %s %s", c.Kind, c.Body)
			}
		}
	})
}

func TestMisspelledSkipDeletesNothing(t *testing.T) {
	_, err := newGateway(t, nil).diff(formatLine + "_info: {skip-consumers: true}")
	wantRefusal(t, err, "skip-consumers: unknown field")
}

func TestUnusableCredentialsOfAnEarlierReleaseStillLoad(t *testing.T) {
	g := newGateway(t, nil)
	const document = formatLine + "consumers: [{username: c, keyauth_credentials: [{key: null}], jwt_secrets: [{key: k, secret: null}]}]"
	_, _, err := g.Load(bulk.ForStartupFile(g.context()), "", g.encode(document), "", false)
	g.check(err)
	g.wantWarning("this credential does not work as intended")
	g.wantChanges(document)

	restored := newGateway(t, nil)
	restored.wantChanges(g.dump(configtest.Options{}), "create consumers", "create jwt_secrets", "create keyauth_credentials")
	restored.wantWarning("key: this credential does not work as intended")

	export, err := g.Export(t.Context(), "")
	g.check(err)
	_, err = newGateway(t, nil).Merge(t.Context(), "", g.encode(export), false)
	g.check(err)

	working := newGateway(t, nil)
	working.apply(formatLine + "consumers: [{username: c, keyauth_credentials: [{key: k}]}]")
	_, err = working.diff(export)
	wantRefusal(t, err, "key: is empty")
	_, _, err = working.Load(t.Context(), "", g.encode(export), "", false)
	wantRefusal(t, err, "key: is empty")
}

func TestControlCharactersOfAnEarlierReleaseStillLoad(t *testing.T) {
	g := newGateway(t, nil)
	const document = formatLine + `consumers: [{username: c, custom_id: "42\r", acls: [{group: "a\n"}]}]`
	_, err := g.diff(document)
	wantRefusal(t, err, "custom_id: has a control character")

	_, _, err = g.Load(bulk.ForStartupFile(g.context()), "", g.encode(document), "", false)
	g.check(err)
	g.wantWarning("custom_id has a control character")
	g.wantChanges(document)
	dump := g.dump(configtest.Options{})
	g.wantChanges(dump)
	newGateway(t, nil).wantChanges(dump, "create acls", "create consumers")
}

func TestNewcomerDoesNotDelayARevocation(t *testing.T) {
	g := newGateway(t, nil)
	g.apply(formatLine + "consumers: [{username: alice, tags: [mine], keyauth_credentials: [{key: k}]}]")
	g.wantChanges(formatLine+"_info: {select_tags: [mine]}\nconsumers: [{username: bob}]", "create consumers", "delete consumers", "delete keyauth_credentials")
	g.wantWarning("is deleted with")
}

func TestStartupFileSkipsConsumersOnlyWithADatabase(t *testing.T) {
	for dbless, wantDeleted := range map[bool]int{false: 2, true: 3} {
		g := newGateway(t, nil)
		g.apply(formatLine + "consumers: [{username: c}]\nroutes: [{name: a, paths: [/a], plugins: [{name: request-termination, consumer: c}]}]")
		s := declarative.New(declarative.Options{Plugins: plugins.Bundled().Set, Catalog: g.c, Kinds: configtest.Kinds(), DBLess: dbless})
		got, err := s.Replace(bulk.ForStartupFile(t.Context()), g.encode(formatLine+"_info: {skip_consumers: true}\nroutes: [{name: b, paths: [/b]}]"))
		if err != nil || got.Deleted != wantDeleted {
			t.Errorf("DB-less %t: deleted %d with the error %v, want %d", dbless, got.Deleted, err, wantDeleted)
		}
	}
}

func TestReturningConsumerIsNamed(t *testing.T) {
	g := newGateway(t, nil)
	g.apply(formatLine + "consumers: [{username: c, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a01}]")
	g.apply(formatLine)
	_, err := g.diff(formatLine + "consumers: [{username: c}]")
	g.check(err)
	g.wantWarning(`consumers[1] "c": brings back access`)
}

func TestCustomCredentialsAreProtected(t *testing.T) {
	g := newGateway(t, nil)
	keys := &schema.Schema{Name: "my_keys", Fields: keyauth.Credentials.Schema.Fields}
	g.restart(catalog.Options{Plugins: plugins.Bundled().Set, Kinds: entity.NewKinds(entity.Options{Extra: []*entity.Def{{Schema: keys}}})})
	for value, want := range map[string]string{"null": "key: is empty", "'{vault://env/x}'": "key: vault references"} {
		_, err := g.diff(formatLine + "consumers: [{username: c, my_keys: [{key: " + value + "}]}]")
		wantRefusal(t, err, want)
	}
}
