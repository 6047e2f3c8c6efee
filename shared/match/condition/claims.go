package condition

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const claimsField = "access_token.claims"

// ErrBeforeLogin is the error of a condition that reads claims before a login can have verified them.
var ErrBeforeLogin = errors.New("it reads " + claimsField + " before the plugin that verifies the token; run it later with the field ordering")

// Claims returns the sorted names of the top-level claims that the condition reads. It has pdk.AllClaims if the
// condition uses access_token.claims as a whole.
func (c *Condition) Claims() []string {
	if c.cel == nil {
		return nil
	}
	return c.cel.claims
}

// ReadsClaims reports whether a condition is valid and reads any claim.
func ReadsClaims(source string) bool {
	if !strings.Contains(source, "access_token") {
		return false
	}
	c, err := Compile(source)
	return err == nil && len(c.Claims()) > 0
}

// claimsOf returns the claims that the variables of a program read.
func claimsOf(fields map[string]variable) (names []string) {
	for _, v := range fields {
		names = append(names, v.claims...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// claimAt returns the top-level claim that the path of a field names, if it names one.
func claimAt(path []string) (name string, ok bool) {
	switch field := strings.Join(path, "."); {
	case field == claimsField:
		return pdk.AllClaims, true
	case len(path) == 3 && strings.HasPrefix(field, claimsField+"."):
		return path[2], true
	}
	return "", false
}

// claimVariable returns the name of a claim's CEL variable. The quotes keep the claim "a.b" apart from the member b of the claim a.
func claimVariable(name string) string { return claimsField + "[" + strconv.Quote(name) + "]" }

// claimField returns the field of a top-level claim. Reading an absent one is an error.
func claimField(name string) field {
	return withClaims(func(claims *pdk.Claims) ref.Val {
		value := claims.Get(name)
		if !value.Exists() {
			return types.WrapErr(fmt.Errorf("%w: %s", errNoKey, name))
		}
		return decodeClaim(value.Raw)
	})
}

// allClaimsField returns the field of the map, which is empty without a verified token.
func allClaimsField() field {
	return withClaims(func(claims *pdk.Claims) ref.Val {
		all := map[string]any{}
		for name, value := range claims.All() {
			all[name] = decodeClaim(value.Raw)
		}
		return types.DefaultTypeAdapter.NativeToValue(all)
	})
}

func withClaims(get func(*pdk.Claims) ref.Val) field {
	return field{cel.DynType, func(in *input) ref.Val {
		if !in.x.HasClaims() && in.plugins != nil && in.plugins.AwaitsClaims() {
			in.undecidedErr = ErrBeforeLogin
			return types.WrapErr(ErrBeforeLogin)
		}
		if in.claims == nil {
			in.claims = new(in.x.Claims())
		}
		return get(in.claims)
	}}
}

func decodeClaim(raw string) ref.Val {
	decoder := json.NewDecoder(strings.NewReader(raw))
	decoder.UseNumber()

	var value any
	if err := decoder.Decode(&value); err != nil {
		return types.WrapErr(err)
	}
	return types.DefaultTypeAdapter.NativeToValue(withNumbers(value))
}

// withNumbers converts the numbers of a decoded value. Integers stay exact, as a float would not keep a long ID.
func withNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		if integer, err := value.Int64(); err == nil {
			return integer
		}
		float, _ := value.Float64() // out of range gives infinity
		return float
	case []any:
		for i, element := range value {
			value[i] = withNumbers(element)
		}
	case map[string]any:
		for name, member := range value {
			if member == nil {
				delete(value, name)
			} else {
				value[name] = withNumbers(member)
			}
		}
	}
	return value
}
