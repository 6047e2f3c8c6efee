package template

import (
	"errors"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const tokenTable = "access_token"

// parseClaim reads the rest of an operand such as access_token.claims.address["country"].
func (s *scanner) parseClaim() (operand, error) {
	var path []string
	for (strings.HasPrefix(s.text, ".") && !strings.HasPrefix(s.text, "..")) || strings.HasPrefix(s.text, "[") {
		o := operand{table: tokenTable}
		if err := s.parseKey(&o); err != nil {
			return o, err
		}
		path = append(path, o.key)
	}

	if len(path) < 2 || path[0] != "claims" || slices.Contains(path, "") {
		return operand{}, errClaimSyntax
	}
	return operand{table: tokenTable, claim: path[1:]}, nil
}

var errClaimSyntax = errors.New(`expected access_token.claims.NAME or access_token.claims["NAME"], joined only by "or" and ".."`)

var (
	readsToken = regexp.MustCompile(`(^|[^\w.]|\.\.)access_token\s*[.\[]`)
	luaString  = regexp.MustCompile(`"[^"]*"|'[^']*'`)
)

// checkLua refuses Lua code that expects the table access_token, which only simple expressions have. Code with a
// function may have a variable of that name.
func checkLua(script string) error {
	code := luaString.ReplaceAllString(script, `""`)
	if readsToken.MatchString(code) && !strings.Contains(code, "function") {
		return errClaimSyntax
	}
	return nil
}

// Claims returns the top-level claims that the template reads.
func (t *Template) Claims() []string { return t.claims }

// Claims returns the top-level claims that the path reads.
func (t *Path) Claims() []string { return t.template.claims }

func (p *templatePart) claims() (names []string) {
	for _, o := range slices.Concat(p.alternatives...) {
		if o.claim != nil {
			names = append(names, o.claim[0])
		}
	}
	return names
}

// ReadsClaims reports whether a value holds a template that reads a claim.
func ReadsClaims(v any) bool {
	switch v := v.(type) {
	case schema.Object:
		return ReadsClaims(slices.Collect(maps.Values(v)))
	case []any:
		return slices.ContainsFunc(v, ReadsClaims)
	case string:
		if !strings.Contains(v, tokenTable) {
			return false
		}
		t, err := Parse(v, new([]string)) // the name in a "name:value" entry is literal text
		return err == nil && len(t.claims) > 0
	}
	return false
}

// LacksClaim reports whether an expression that reads a claim has no value.
func (t *Template) LacksClaim(s *Scope) bool {
	hasValue := func(operands []operand) bool { return useOperands(operands, s, func(string, origin) {}) }
	for i := range t.parts {
		if p := &t.parts[i]; p.readsClaim && !slices.ContainsFunc(p.alternatives, hasValue) {
			return true
		}
	}
	return false
}

// RefuseWithoutClaim responds to a request whose destination depends on a claim that it lacks. "/tenants//orders"
// could be anyone's.
func RefuseWithoutClaim(x *pdk.Exchange) error {
	return x.WithReason("the upstream's host, port or path needs a claim that the request lacks").Exit(http.StatusForbidden, "Forbidden")
}

// claim returns the text of a claim, which is that of openid-connect's upstream_headers. It is "" for a list of lists.
func (s *Scope) claim(path []string) string {
	if !s.hasClaims {
		s.claims = s.Exchange.Claims()
		s.hasClaims = true
	}

	value := s.claims.Get(path[0])
	for _, name := range path[1:] {
		value = pdk.ClaimMember(value, name)
	}
	if value.IsArray() && slices.ContainsFunc(value.Array(), gjson.Result.IsArray) { // deep ones take quadratic time
		return ""
	}
	return idp.HeaderValue(value)
}

// WithClaims marks the config of a plugin whose templates can read claims.
func WithClaims(config schema.Field) schema.Field {
	config.ReadsClaims = ReadsClaims
	return config
}
