package idp

import (
	"errors"
	"slices"

	"github.com/tidwall/gjson"
)

// ownerClaims are the claims that can name a caller, with those first that people recognize best.
var ownerClaims = [...]string{"preferred_username", "username", "upn", "email", "unique_name", "sub", "client_id", "azp"}

// Label returns the name of a verified token's owner for [pdk.Exchange.LabelCaller], or "". claims are the
// JSON objects that describe the token, and the result may share their memory.
func Label(token string, claims ...string) string {
	var found [len(ownerClaims)]string
	emailUnverified := false
	for _, object := range claims {
		gjson.Parse(object).ForEach(func(name, value gjson.Result) bool {
			isName := value.Type == gjson.String || value.Type == gjson.Number
			if i := slices.Index(ownerClaims[:], name.Str); i >= 0 && isName && found[i] == "" {
				found[i] = value.String()
			}
			if name.Str == "email_verified" && !value.Bool() {
				emailUnverified = true
			}
			return true
		})
	}

	for i, label := range found {
		isOnlyClaimed := ownerClaims[i] == "email" && emailUnverified
		if label != "" && label != token && !isOnlyClaimed {
			return label
		}
	}
	return ""
}

// IsAuthentic reports whether the outcome of a token's checks shows who the caller is: they have passed, or
// the caller only lacks a right.
func IsAuthentic(outcome error) bool {
	if outcome == nil {
		return true
	}
	_, forbidden := errors.AsType[ForbiddenError](outcome)
	return forbidden
}
