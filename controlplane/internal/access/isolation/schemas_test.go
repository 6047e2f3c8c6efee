package isolation_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	suspectName = regexp.MustCompile(
		`(^|_)(path|file|filename|dir|folder|socket|proto|lua|functions?|script|command|env|managed_identity|service_account)$`,
	)
	suspectDescription = regexp.MustCompile(`(?i)\b(files?|folder|unix|environment|lua code|in lua)\b`)
	// harmless matches the fields whose names suggest access to the node's files or environment, but
	// which give none.
	harmless = regexp.MustCompile(strings.Join([]string{
		`^(services|plugins\.partials)\.path$`, `(cookie|http|upstream|base|type)_path$`, // paths of URLs and fields
		`\.filters\.(rewrite|redirect)\.path$`, // paths of URLs
		`^custom_plugins\.(schema|handler)$`,   // only operators write them
	}, "|"))
)

func TestEverySchemaDeclaresItsReach(t *testing.T) {
	var schemas []*schema.Schema
	for _, def := range entity.All(entity.Options{Extra: plugins.Bundled().Entities()}) {
		schemas = append(schemas, def.Schema)
	}

	declaredHarmless := map[string]bool{}
	for _, p := range plugins.All {
		schemas = append(schemas, p.Schema)
		m := plugintest.Of(t, p.Name)
		if !m.ReachReviewed {
			t.Errorf("plugin %s: mark the fields that leave the workspace with Reaching, then set reach_reviewed in its manifest", p.Name)
		}
		for _, field := range m.HarmlessFields {
			declaredHarmless[p.Name+".config."+field] = true
		}
	}

	var walk func(path string, f *schema.Field)
	walk = func(path string, f *schema.Field) {
		if f == nil || f.Unsupported || f.Reach != 0 || declaredHarmless[path] {
			return
		}
		text := f.Type == schema.String || f.Elements != nil || f.Values != nil
		if (suspectName.MatchString(f.Name) && (text || !strings.HasSuffix(f.Name, "path")) || text && suspectDescription.MatchString(f.Description)) &&
			!harmless.MatchString(path) {
			t.Errorf("%s may reach the node: mark it with Reaching, or add it to harmless or its manifest's harmless_fields (%s)", path, f.Description)
		}

		walk(path, f.Elements)
		walk(path, f.Values)
		for i := range f.Fields {
			walk(path+"."+f.Fields[i].Name, &f.Fields[i])
		}
	}

	for _, s := range schemas {
		walk(s.Name, &schema.Field{Fields: s.Fields})
	}
}
