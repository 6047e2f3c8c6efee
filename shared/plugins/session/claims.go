package session

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// keptClaims are the claims of the token that began a session, as far as conditions and templates name them. Without
// them, a client could evade a condition by sending its cookie in place of its token.
type keptClaims struct {
	// Names are the claims that were kept if they existed. Nothing is known about others.
	Names []string `json:"n"`
	// Values is a JSON object, or empty if the login had no token.
	Values json.RawMessage `json:"v,omitempty"`
}

// keepClaims returns what a new session keeps of the request's claims.
func keepClaims(x *pdk.Exchange) *keptClaims {
	_, names := x.Host().NamedClaims()
	if len(names) == 0 {
		return nil
	}
	if !x.HasClaims() {
		return &keptClaims{Names: []string{pdk.AllClaims}}
	}

	k := &keptClaims{Names: names}
	claims := x.Claims()
	values := map[string]json.RawMessage{}
	for name, value := range claims.All() {
		if k.knows(name) {
			values[name] = json.RawMessage(value.Raw)
		}
	}

	var err error
	if k.Values, err = json.Marshal(values); err != nil {
		return nil // the session is then of no use where claims are read
	}
	return k
}

// Claims implements pdk.ClaimSource.
func (k *keptClaims) Claims(pdk.View, string) pdk.Claims { return pdk.Claims{string(k.Values)} }

func (k *keptClaims) knows(name string) bool {
	return k != nil && (slices.Contains(k.Names, name) || slices.Contains(k.Names, pdk.AllClaims))
}

// suffice reports whether the session has the claims that a request needs. k may be nil.
func (k *keptClaims) suffice(x *pdk.Exchange) bool {
	needed, _ := x.Host().NamedClaims()
	return !slices.ContainsFunc(needed, func(name string) bool { return !k.knows(name) })
}

// publish sets the request's claims. k may be nil.
func (k *keptClaims) publish(x *pdk.Exchange) {
	if k != nil && len(k.Values) > 0 {
		x.SetClaims(k, "")
	}
}

func (k *keptClaims) equal(other *keptClaims) bool {
	if k == nil || other == nil {
		return k == other
	}
	return slices.Equal(k.Names, other.Names) && bytes.Equal(k.Values, other.Values)
}
