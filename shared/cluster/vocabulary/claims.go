package vocabulary

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// withClaims is a suffix for the term of a field whose value reads access_token.claims, and claimsHint is a part of every such value.
const (
	withClaims = "(claims)"
	claimsHint = "access_token"
)

// IsAboutClaims reports whether a term stands for a use of access_token.claims.
func IsAboutClaims(term string) bool { return strings.HasSuffix(term, withClaims) }

// mayReadClaims reports whether a field has such a term.
func mayReadClaims(term string, f *schema.Field) bool {
	return term == pluginCondition || f.ReadsClaims != nil
}

// readsClaims reports whether the value of a field uses that term.
func readsClaims(term string, f *schema.Field, value any) bool {
	if source, isText := value.(string); isText && term == pluginCondition {
		return condition.ReadsClaims(source)
	}
	return f.ReadsClaims != nil && f.ReadsClaims(value)
}
