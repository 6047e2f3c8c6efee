package modsecurity

import (
	"regexp"
	"strings"
)

// arrayElement matches how ModSecurity names an element of a JSON array, in a name or in a pattern for names.
var arrayElement = regexp.MustCompile(`(?i)\.array_(\d|\\d|\[0-9\]|\.[*+])`)

// withPluginNames renames the JSON values in a list of variables: ModSecurity's json.items.array_0 is the plugin's json.items.0.
func withPluginNames(variables string) string {
	items := strings.Split(variables, "|")
	for i, item := range items {
		if strings.Contains(strings.ToLower(item), "json") {
			items[i] = arrayElement.ReplaceAllString(item, ".$1")
		}
	}
	return strings.Join(items, "|")
}
