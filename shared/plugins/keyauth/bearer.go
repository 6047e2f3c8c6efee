package keyauth

import (
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

const authorization = "Authorization"

// bearerOf returns the bearer token in a header, or "".
func bearerOf(f pdk.Field) string {
	if !pdk.EqualFold(f.Name, authorization) {
		return ""
	}
	if token, found := idp.CutBearer(f.Value); found {
		return token
	}
	return ""
}

// keyInHeader returns the key in a header of key_names. If that is Authorization, the key is its bearer
// token, unless a credential's key includes the scheme, which is how Kong's users create such keys.
func (p *plugin) keyInHeader(x *pdk.Exchange, name string) string {
	value := x.Request.Header.Get(name)
	if !p.KeyInBearer {
		return value
	}
	token := bearerOf(pdk.Field{Name: name, Value: value})
	if token == "" {
		return value
	}
	if c, expired := lookUp(x, value); c != nil || expired {
		return value
	}
	return token
}

// findBearer returns a bearer token of the request, and how many it has.
func findBearer(x *pdk.Exchange) (key string, count int) {
	for _, f := range x.Request.Header.Fields() {
		if token := bearerOf(f); token != "" {
			key = token
			count++
		}
	}
	return key, count
}

// removeBearerKeys removes the bearer tokens that are API keys. Any other may be meant for another
// authentication plugin, or for the upstream.
func removeBearerKeys(x *pdk.Exchange) {
	x.HideHeaderFunc(func(f *pdk.Field) bool {
		token := bearerOf(*f)
		if token == "" {
			return false
		}
		c, expired := lookUp(x, token)
		return c != nil || expired
	})
}
