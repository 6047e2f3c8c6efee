package oauth2

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxRefreshes is how many refreshes of its token an open stream survives.
const maxRefreshes = 10_000

// refreshedID returns the ID of the token that replaces the given one in a refresh. Deriving it lets every
// node tell a refresh from a deletion.
func refreshedID(id string) string { return uuids.V5(uuids.NamespaceOID, []byte(id)).String() }

// Revokes implements pdk.RevocableCredential. Deleting the access token revokes, but its expiry or refresh
// does not.
func (c *Credential) Revokes(a pdk.Admission) bool {
	old := a.Previous.(*Credential)
	if c.ClientID != old.ClientID || c.ClientSecret != old.ClientSecret {
		return true
	}

	token, _ := a.Then.ByKey(Tokens, "access_token", a.Secret).(*Token)
	if token == nil || a.Now.ByKey(Tokens, "access_token", a.Secret) != nil {
		return false
	}

	if token.RefreshToken == "" { // an edit may have moved its deletion
		token = token.versionIn(a.Last)
	}
	if token == nil || token.isDueForDeletion(time.Now()) { // if it is nil, an earlier call has judged its deletion
		return false
	}

	id := token.ID
	for range maxRefreshes + 1 {
		if a.Now.ByID(Tokens, id) != nil {
			return false
		}
		id = refreshedID(id)
	}
	return true
}

// versionIn returns the token as another configuration has it, or nil.
func (t *Token) versionIn(v pdk.View) *Token {
	if same, ok := v.ByKey(Tokens, "access_token", t.AccessToken).(*Token); ok {
		return same
	}
	same, _ := v.ByID(Tokens, t.ID).(*Token)
	return same
}

// isDueForDeletion reports whether the control plane may have deleted a token for its age. Its clock may be ahead.
func (t *Token) isDueForDeletion(now time.Time) bool {
	if t.ExpiresIn > 0 && now.Unix() > t.CreatedAt+t.ExpiresIn {
		now = now.Add(expiredTokenTime / 2)
	}
	return t.ExpiresAt > 0 && float64(now.UnixMilli()) >= t.ExpiresAt*1000
}
