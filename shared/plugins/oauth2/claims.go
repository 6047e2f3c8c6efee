package oauth2

import (
	"cmp"
	"encoding/json"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Claims implements pdk.ClaimSource. It describes the token as an introspection response would (RFC 7662), and is
// empty if the token's application does not exist.
func (t *Token) Claims(view pdk.View, _ string) pdk.Claims {
	application, _ := view.ByID(Credentials, entity.RefID(t.Credential)).(*Credential)
	if application == nil {
		return pdk.Claims{}
	}

	claims := map[string]any{"active": true, "client_id": application.ClientID, "scope": t.Scope, "sub": cmp.Or(t.AuthenticatedUserID, application.ClientID)}
	if t.ExpiresIn > 0 {
		claims["exp"] = t.CreatedAt + t.ExpiresIn
	}
	object, _ := json.Marshal(claims) // these types always encode
	return pdk.Claims{string(object)}
}
