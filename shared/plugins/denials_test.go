package plugins_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	denyingName        = regexp.MustCompile(`(?i)deny|denied|remove|block|forbid|hide|clear|strip|drop|reject|redact`)
	denyingDescription = regexp.MustCompile(
		`(?i)\b(deny|denie[sd]|remove[sd]?|refuse[sd]?|reject(s|ed)?|blocks?|strips?|drops?|hides?|redacts?|must not|403)\b`,
	)
)

// notDenials are the lists whose words suggest a denial, with the reason why they are none.
var notDenials = map[string]string{
	`.* config\.allow(\..*|_patterns)?$`:         "it names what passes",
	`ai-mcp-proxy .*\.allow$`:                    "it names what passes",
	`cors config\.methods$`:                      "it names what passes",
	`canary config\.groups$`:                     "it selects an upstream",
	`.*-transformer.* config\.add\..*`:           "its description only refers to remove",
	`response-transformer-advanced .*if_status$`: "it is a condition of the other lists",
	`openid-connect config\.forbidden_redirect_`: "it is a response",
}

// textLists returns the lists of strings below a field, by path.
func textLists(f *schema.Field, path string, lists map[string]*schema.Field) {
	if f.Elements != nil && f.Elements.Type == schema.String && !f.Unsupported {
		lists[path] = f
	}
	if f.Elements != nil {
		f = f.Elements
	}
	for i := range f.Fields {
		textLists(&f.Fields[i], path+"."+f.Fields[i].Name, lists)
	}
}

func TestEveryDenyingListIsDeclared(t *testing.T) {
	for _, p := range plugins.All {
		lists := map[string]*schema.Field{}
		textLists(p.Schema.Field("config"), "config", lists)

		var declared []string
		for _, d := range p.Traits.Denials {
			declared = append(declared, d.Field)
			if strings.HasPrefix(d.Field, "config.") && lists[d.Field] == nil {
				t.Errorf("%s declares %s, which is no list of strings", p.Name, d.Field)
			}
		}

		for path, f := range lists {
			mayDeny := denyingName.MatchString(path) || denyingDescription.MatchString(f.Description)
			for pattern := range notDenials {
				mayDeny = mayDeny && !regexp.MustCompile("^"+pattern).MatchString(p.Name+" "+path)
			}
			if mayDeny && !slices.Contains(declared, path) {
				t.Errorf("%s: add %s to Traits.Denials, or to notDenials with a reason", p.Name, path)
			}
		}
	}
}

// withList returns a value of a record in which the list at a path has one entry.
func withList(record *schema.Field, path, entry string) any {
	name, below, isNested := strings.Cut(path, ".")
	f := (&schema.Schema{Fields: record.Fields}).Field(name)
	var value any = []any{entry}
	switch {
	case isNested && f.Elements != nil:
		value = []any{withList(f.Elements, below, entry)}
	case isNested:
		value = withList(f, below, entry)
	}
	return schema.Object{"name": "n", name: value}
}

func TestEveryDenialReadsItsField(t *testing.T) {
	for _, p := range plugins.All {
		root := &schema.Field{Fields: p.Schema.Fields}
		for _, d := range p.Traits.Denials {
			if !d.Read(schema.Object{}).IsEmpty() {
				t.Errorf("%s: %s has entries in an empty config", p.Name, d.Field)
			}
			if !strings.HasPrefix(d.Field, "config.") {
				continue
			}

			one := d.Read(withList(root, d.Field, "192.0.2.1").(schema.Object))
			other := d.Read(withList(root, d.Field, "192.0.2.2").(schema.Object))
			if d.Allows {
				if one.IsEmpty() || other.Admits(one) || !d.Read(schema.Object{}).Admits(one) {
					t.Errorf("%s: want %s to be dropped only by a config without that list", p.Name, d.Field)
				}
				continue
			}
			if one.IsEmpty() || one.Admits(one) || !other.Admits(one) {
				t.Errorf("%s: want an entry of %s to be kept by the same list, and by no other", p.Name, d.Field)
			}
		}
	}
}
