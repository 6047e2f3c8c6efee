package skew

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Remedy tells an operator how to remove the uses of a term before a rollback.
func Remedy(bundled *pluginset.Set, term string) string {
	subject, field, _ := strings.Cut(term, ".")
	step := "Set the field to null."
	switch {
	case field == "":
		step = "Delete the entity."
	case vocabulary.IsAboutClaims(term):
		step = "Remove its uses of access_token.claims."
	case strings.Contains(field, "="):
		step = "Give the field a value that the release knows."
	}

	plugin, isPlugin := strings.CutPrefix(subject, "plugins:")
	if isPlugin && bundled.Role(plugin) == pdk.RoleOptional {
		return step
	}
	return step + " If it restricts access, replace that restriction first, or requests that are refused now will pass."
}
