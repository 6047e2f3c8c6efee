package problems

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// eachString calls visit for each string below f. isSecret says whether it or a container is encrypted.
func eachString(f *schema.Field, at string, isSecret bool, visit func(at string, f *schema.Field, isSecret bool)) {
	if f == nil || f.Unsupported {
		return
	}
	isSecret = isSecret || f.Encrypted
	for i := range f.Fields {
		eachString(&f.Fields[i], memberPath(at, f.Fields[i].Name), isSecret, visit)
	}
	eachString(f.Elements, at, isSecret, visit)
	eachString(f.Values, at, isSecret, visit)
	if f.Type == schema.String {
		visit(at, f, isSecret)
	}
}

func TestTextsThatStandForASecretAreRefusedInEveryPlugin(t *testing.T) {
	t.Parallel()
	kinds, subjects := bundledSubjects()
	secrets := 0
	for _, s := range subjects {
		if s.of.Name != kindPlugins || s.name == kindPlugins {
			continue
		}
		root := s.root().field
		eachString(fieldAt(root, "config"), "config", false, func(at string, f *schema.Field, isSecret bool) {
			refuses := func(value string) bool {
				o := assign(root, schema.Object{"name": s.name}, at, value).(schema.Object)
				found := fmt.Sprint(Mistakes(plugins.Bundled().Set, kinds.ByKind(kindPlugins), o, ""))
				if isSecret && strings.Contains(found, "S3CR3T") {
					t.Errorf("%s %s: %s quotes a secret", s.name, at, found)
				}
				return strings.Contains(found, string(literalReference))
			}

			if !refuses("Bearer {vault://env/S3CR3T}") || refuses("{vault://env/a}") == f.Referenceable {
				t.Errorf("%s %s: want only a whole vault reference to pass, and only if the field is referenceable", s.name, at)
			}
			if !isSecret {
				return
			}
			secrets++
			for value, want := range map[string]bool{
				"${S3CR3T}": true, "$S3CR3T": true, "Bearer ${S3CR3T:-a}": true, "$(S3CR3T)": true, "{{ .Values.S3CR3T }}": true,
				"pa$$word": false, "$2b$12$abc": false, "$ecret": false, `{"kty":"oct"}`: false,
			} {
				if refuses(value) != want {
					t.Errorf("%s %s: %q: got refused = %v, want %v", s.name, at, value, !want, want)
				}
			}
		})
	}
	if secrets == 0 {
		t.Error("no plugin has a secret")
	}
}

func TestANameThatCannotMatchIsRefusedInEveryDenial(t *testing.T) {
	t.Parallel()
	kinds, _ := bundledSubjects()
	def := kinds.ByKind(kindPlugins)
	tried := 0
	for _, p := range plugins.All {
		root := subject{def.Schema, p.Name}.root().field
		for _, d := range p.Traits.Denials {
			if d.Allows || !strings.HasPrefix(d.Field, "config.") {
				continue
			}
			freeStrings(fieldAt(root, d.Field), d.Field, func(at string, f *schema.Field) {
				if f.Check != nil && f.Check(damaged) != nil {
					return // validation refuses it
				}
				tried++
				o := assign(root, schema.Object{"name": p.Name}, at, []any{damaged}).(schema.Object)
				if len(Mistakes(plugins.Bundled().Set, def, o, "")) == 0 {
					t.Errorf("%s %s: %q is accepted, want it refused", p.Name, at, damaged)
				}
				o["enabled"] = false
				if got := Mistakes(plugins.Bundled().Set, def, o, ""); got != nil {
					t.Errorf("%s %s: got %v for a disabled plugin, want none", p.Name, at, got)
				}
			})
		}
	}
	if tried == 0 {
		t.Error("no plugin has a denial")
	}
}
