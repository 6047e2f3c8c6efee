package declarative_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

func TestSelectTags(t *testing.T) {
	const (
		header = "_format_version: '3.0'\n"
		teamB  = "_info: {select_tags: [b]}\n"
		lookup = "_info: {select_tags: [b], default_lookup_tags: {services: [a], consumers: [a], consumer_groups: [a], partials: [a]}}\n"
		id     = "11111111-1111-4111-8111-111111111111"
		base   = "services: [{name: a, host: h, tags: [a]}, {name: b, host: h, tags: [b]}, {name: both, host: h, tags: [b, c]}, {name: none, host: h}]\n"
		pair   = "cert: '{vault://env/c}', key: '{vault://env/k}'"
		user   = "consumers: [{username: u, tags: [b], keyauth_credentials: [{key: k}]}]"
		member = "consumer_groups: [{name: g, tags: [a]}]\nconsumers: [{username: u, tags: [b], groups: [g]}]"
		token  = "consumers: [{username: u, tags: [b], oauth2_credentials: [{name: n, client_id: c, client_secret: s, oauth2_tokens: [{access_token: t, expires_in: 0}]}]}]"
		linked = "partials: [{name: p, type: redis-ce, config: {host: r}, tags: [b]}]\nplugins: [{name: rate-limiting, tags: [a], config: {minute: 1}, partials: [{name: p}]}]"
	)

	for _, test := range []struct {
		name, stored, document string
		// want is "kind.field: values" after the load, and err is part of its error.
		want, err string
	}{
		{name: "replaces its part", document: teamB + "services: [{name: new, host: h}]", want: "services.name: a new none"},
		{name: "all tags must match", document: "_info: {select_tags: [b, c]}", want: "services.name: a b none"},
		{name: "no tags select everything", document: "_info: {select_tags: []}", want: "services.name: "},
		{name: "own name with a new ID", document: teamB + "services: [{name: b, host: h, id: " + id + "}]", want: "services.name: a b none"},
		{name: "another team's name", document: teamB + "services: [{name: a, host: h}]", err: "outside _info.select_tags"},
		{name: "another team's name with a new ID", document: teamB + "services: [{name: a, host: h, id: " + id + "}]", err: "UNIQUE"},
		{name: "untagged name", document: teamB + "services: [{name: none, host: h}]", err: "outside _info.select_tags"},
		{
			name:     "another team's plugin",
			stored:   "plugins: [{name: cors, tags: [a]}]",
			document: teamB + "plugins: [{name: cors}]",
			err:      "outside _info.select_tags",
		},
		{name: "lookup", document: lookup + "routes: [{name: r, paths: [/], service: a}]", want: "services.tags: <nil> [a]"},
		{name: "no lookup", document: teamB + "routes: [{paths: [/], service: a}]", err: "default_lookup_tags.services"},
		{name: "reference to a deleted entity", document: lookup + "routes: [{paths: [/], service: b}]", err: "invalid reference"},
		{
			name:     "another team's child stays",
			stored:   "plugins: [{name: cors, service: b, tags: [a]}]",
			document: teamB + "services: [{name: b, host: h}]",
			want:     "plugins.name: cors",
		},
		{name: "another team's child blocks", stored: "plugins: [{name: cors, service: b, tags: [a]}]", document: teamB, err: `plugins "cors"`},
		{name: "untagged route blocks", stored: "routes: [{name: r, paths: [/], service: b}]", document: teamB, err: `routes "r"`},
		{name: "untagged child stays", stored: user, document: teamB + "consumers: [{username: u}]", want: "keyauth_credentials.key: k"},
		{name: "untagged child cascades", stored: user, document: teamB, want: "keyauth_credentials.key: "},
		{name: "token stays", stored: token, document: teamB + "consumers: [{username: u}]", want: "oauth2_tokens.access_token: t"},
		{name: "token cascades", stored: token, document: teamB, want: "oauth2_tokens.access_token: "},
		{
			name:     "membership is declared",
			stored:   member,
			document: lookup + "consumers: [{username: u, groups: [g]}]",
			want:     "consumer_group_consumers.tags: [b]",
		},
		{name: "membership ends", stored: member, document: lookup + "consumers: [{username: u}]", want: "consumer_group_consumers.tags: "},
		{name: "unseen membership stays", stored: member, document: teamB + "consumers: [{username: u}]", want: "consumer_group_consumers.tags: <nil>"},
		{
			name:     "new certificate",
			stored:   "certificates: [{" + pair + ", id: " + id + ", tags: [b], snis: [x.test, y.test]}]",
			document: teamB + "certificates: [{" + pair + ", snis: [x.test]}]",
			want:     "snis.name: x.test",
		},
		{
			name:     "another team's SNI",
			stored:   "certificates: [{" + pair + ", tags: [a], snis: [x.test]}]",
			document: teamB + "certificates: [{" + pair + ", snis: [x.test]}]",
			err:      "already associated",
		},
		{
			name:     "shared certificate",
			stored:   "certificates: [{" + pair + ", id: " + id + "}]",
			document: teamB + "snis: [{name: x.test, certificate: " + id + "}]",
			want:     "snis.name: x.test",
		},
		{
			name:     "linked partial changes",
			stored:   linked,
			document: teamB + "partials: [{name: p, type: redis-ce, config: {host: other}}]",
			want:     "plugins.tags: [a]",
		},
		{name: "linked partial blocks", stored: linked, document: teamB, err: `plugins "rate-limiting"`},
		{
			name: "backends become a service", stored: "routes: [{name: r, paths: [/], tags: [b], route_backends: [{service: b, tags: [b]}]}]",
			document: teamB + "services: [{name: b, host: h, routes: [{name: r, paths: [/]}]}]", want: "route_backends.id: ",
		},
		{name: "another workspace", document: teamB + "_workspace: other", want: "services.name: a b both none"},
		{name: "misspelled", document: "_info: {select_tag: [b]}", err: `select_tag="unknown field"`},
		{name: "not a list", document: "_info: {select_tags: b}", err: `select_tags="expected an array"`},
		{name: "not a tag", document: "_info: {select_tags: [[a]]}", err: "expected a non-empty string"},
		{name: "not a record", document: "_info: [select_tags]", err: `_info="expected a record"`},
		{name: "only lookup", document: "_info: {default_lookup_tags: {services: [a]}}", want: "services.name: a"},
		{
			name:     "only lookup, with the owner's plugin and another",
			stored:   "routes: [{name: r, paths: [/], service: a, tags: [a], plugins: [{name: key-auth, tags: [a]}, {name: cors}]}]",
			document: "_info: {default_lookup_tags: {services: [a]}}",
			want:     "plugins.name: key-auth",
		},
		{
			name:     "only lookup, with a reference",
			document: "_info: {default_lookup_tags: {services: [a]}}\nroutes: [{paths: [/], service: a}]",
			want:     "services.name: a",
		},
		{
			name:     "not a hash",
			document: "_info: {skip_hash_for_basic_auth: true}\nconsumers: [{username: u, basicauth_credentials: [{username: u}]}]",
			err:      "skip_hash_for_basic_auth",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			if _, err := w.load(header + base + test.stored); err != nil {
				t.Fatal(err)
			}

			_, err := w.load(header + test.document)
			if (err == nil) != (test.err == "") || !strings.Contains(fmt.Sprint(err), test.err) {
				t.Fatalf("Load = %v, want error %q", err, test.err)
			}
			if err != nil {
				return
			}

			path, want, _ := strings.Cut(test.want, ": ")
			kind, field, _ := strings.Cut(path, ".")
			if got := w.fieldValues(kind, field); got != want {
				t.Errorf("%s = %q, want %q", path, got, want)
			}

			again, err := w.Preview(t.Context(), "", strings.NewReader(header+test.document), false, false)
			if err != nil || len(again.Changes) > 0 {
				t.Errorf("second load: %+v, %v, want no changes", again, err)
			}
		})
	}
}

func TestWholeDocumentMayChangeItsTags(t *testing.T) {
	w := newFixture(t)
	var warning string
	whole := w.Whole(func(problems any) { warning = fmt.Sprint(problems) })
	for _, document := range []string{
		"_info: {select_tags: [a]}\nconsumers: [{username: kept}, {username: removed}]",
		"_info: {select_tags: [b], owner: ops}\nconsumers: [{username: kept}]",
	} {
		ctx := declarative.WithWarnings(t.Context(), func(line string) { warning = line })
		if _, _, err := whole.Load(ctx, "", strings.NewReader("_format_version: '3.0'\n"+document), "", false); err != nil {
			t.Fatal(err)
		}
	}
	if got := w.fieldValues("consumers", "username"); got != "kept" || !strings.Contains(warning, "owner") {
		t.Errorf("got the consumers %q and the warning %q, want kept and a warning about owner", got, warning)
	}
}
