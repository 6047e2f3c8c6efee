package plugins_test

import (
	"regexp"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var namesURL = regexp.MustCompile(`(^|_)(path|uri|url|endpoint|location)s?$`)

// A path that the gateway calls can have a key in its query, which observers must not see.
func TestNoCalledPathIsWhollyPublic(t *testing.T) {
	// These cannot have a query, are only compared with requests, or name no URL.
	neverCalled := regexp.MustCompile(
		`^(acme_storage|file-log)|(opa|graphql_server|cookie|base|headers|rate-limiting(-advanced)?)_path$|(api|metadata)_endpoint$` +
			`|^firewall_(exclusions_path|graphql_paths)$`,
	)
	var walk func(name string, f *schema.Field, public bool)
	walk = func(name string, f *schema.Field, public bool) {
		public = public || f.Visibility == schema.Public
		if f.Elements != nil {
			walk(name, f.Elements, public)
		}
		for i := range f.Fields {
			walk(name+"_"+f.Fields[i].Name, &f.Fields[i], public)
		}
		isFreeText := f.Type == schema.String && len(f.OneOf) == 0
		if public && isFreeText && namesURL.MatchString(name) && !neverCalled.MatchString(name) {
			t.Errorf("%s is schema.Public, want schema.PublicURL", name)
		}
	}
	for _, p := range plugins.All {
		walk(p.Name, p.Schema.Field("config"), false)
	}
}
