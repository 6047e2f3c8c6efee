package audit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestCredentialsOfCustomPluginsAreMasked(t *testing.T) {
	kinds := entity.NewKinds(entity.Options{Extra: []*entity.Def{{Schema: &schema.Schema{
		Name: "badges", PrimaryKey: []string{"id"}, EndpointKey: "key",
		Fields: []schema.Field{
			schema.ID(),
			{Name: "key", Type: schema.String, Unique: true},
			{Name: "username", Type: schema.String, Encrypted: true},
			{Name: "group", Type: schema.String, Visibility: schema.Public},
		},
	}}}})
	entry := ObjectEntry{Kind: "badges", Path: PathMasker(kinds)("/badges/hidden-1")}
	(&Log{o: Options{Kinds: kinds}}).describeEntity(&entry, nil, []byte(`{"key":"hidden-1","username":"hidden-2","group":"staff"}`))
	if strings.Contains(fmt.Sprint(entry), "hidden") || entry.Name != "staff" {
		t.Errorf("got %+v, want the name staff and no secret", entry)
	}
}

func TestSecretsInPaths(t *testing.T) {
	maskPath := PathMasker(entity.NewKinds(entity.Options{Extra: keyauth.Plugin.Entities}))
	for path, want := range map[string]string{
		"/KEY-AUTHS/hidden":                     "/KEY-AUTHS/" + Masked,
		"/cache/keyauth_credentials:hidden::::": "/cache/" + Masked,
		"/services/cache/routes":                "/services/cache/routes",
	} {
		if got := maskPath(path); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEntriesOfOlderReleasesAreMaskedAgain(t *testing.T) {
	entry := schema.Object{"dao_name": "routes", "entity": `{"name":"r","filters":{"request_headers":{"set":[{"name":"Authorization","value":"hidden"}]}}}`}
	(&Log{o: Options{Kinds: entity.NewKinds(entity.Options{})}}).remaskStoredEntry(entry)
	if text := fmt.Sprint(entry); strings.Contains(text, "hidden") || !strings.Contains(text, "Authorization") {
		t.Errorf("got %s, want the header's name without its value", text)
	}
}

func TestFiltersBySecretsAreMasked(t *testing.T) {
	maskURL := URLMasker(entity.NewKinds(entity.Options{Extra: keyauth.Plugin.Entities}))
	for path, want := range map[string]string{"/team/key-auths/": "key=******", "/consumers/c/key-auth": "key=******", "/consumers": "key=k"} {
		if _, got := maskURL(path, "key=k"); got != want {
			t.Errorf("the query of %s is logged as %q, want %q", path, got, want)
		}
	}
}
