// Package keyauth implements the key-auth plugin, which authenticates consumers by an API key in a
// header, query parameter or body field. It defines the keyauth_credentials entity.
//
// For each of key_names in order, it checks the headers, then the query, then the body. The first match
// is used, even if it is empty. A bearer token comes last. A key whose TTL has passed is rejected, even
// while the control plane is unreachable.
package keyauth

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/bodyargs"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// maxBody is the size limit, in bytes, of a body that is searched for a key. Larger bodies are ignored.
const maxBody = 8 << 20

// Plugin is the key-auth plugin.
var Plugin = &pdk.Plugin{
	Name:     "key-auth",
	Priority: 1250,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials},
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		Credentials:  secretNames,
		Anonymous:    "config.anonymous",
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Read: trait.ConfigNames(config, "key_names")}
}

type config struct {
	KeyNames        []string `json:"key_names"`
	HideCredentials bool     `json:"hide_credentials"`
	Anonymous       string   `json:"anonymous"`
	KeyInHeader     bool     `json:"key_in_header"`
	KeyInQuery      bool     `json:"key_in_query"`
	KeyInBody       bool     `json:"key_in_body"`
	KeyInBearer     bool     `json:"key_in_bearer"`
	RunOnPreflight  bool     `json:"run_on_preflight"`
	Realm           string   `json:"realm"`
}

type plugin struct {
	config
	challenge string
	missing   *reason.Missing
	attempt   func(x *pdk.Exchange) (auth.Failure, error)
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, challenge: auth.Challenge("Key", c.Realm)}
	p.missing = reason.NewMissing("API key", c.sources()).WithAnonymous(c.Anonymous)
	p.attempt = p.authenticate // store the method value once, to avoid an allocation per request
	login := &pdk.Login{Reads: c.KeyNames, Yields: c.Anonymous != ""}
	if c.KeyInBearer {
		p.challenge += ", " + auth.Challenge("Bearer", c.Realm)
		login.Reads = append(slices.Clip(c.KeyNames), authorization)
	}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	isExempt := !p.RunOnPreflight && x.Request.Method == "OPTIONS"
	if p.HideCredentials && (isExempt || auth.Skips(x, p.Anonymous)) {
		p.hideUnusedKey(x)
	}
	if isExempt {
		return nil
	}
	return auth.Access(x, p.Anonymous, p.attempt)
}

// hideUnusedKey hides a consumer's key in a request that needs none. Any other value may be another plugin's credential.
func (p *plugin) hideUnusedKey(x *pdk.Exchange) {
	if key, name, _ := p.findKey(x); key != "" {
		if c, expired := lookUp(x, key); c != nil || expired {
			p.removeKey(x, name)
		}
	}
	if p.KeyInBearer {
		removeBearerKeys(x)
	}
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	key, name, count := p.findKey(x)
	if count > 0 && p.HideCredentials {
		p.removeKey(x, name)
	}
	if p.KeyInBearer {
		if count == 0 {
			key, count = findBearer(x)
		}
		if p.HideCredentials {
			removeBearerKeys(x)
		}
	}

	switch {
	case count > 1:
		return p.unauthorized("Duplicate API key found", "more than one API key: the header, parameter or field that has it is repeated"), nil
	case key == "" && count > 0:
		return p.unauthorized("No API key found in request", "the API key in the request is empty"), nil
	case key == "":
		return p.unauthorized("No API key found in request", p.missing.Reason(x)), nil
	}

	c, expired := lookUp(x, key)
	switch {
	case expired:
		return p.unauthorized("Unauthorized", describeExpired(x, c)), nil
	case c == nil || c.Consumer == nil || !auth.IsUsableSecret(key):
		return p.unauthorized("Unauthorized", describeUnknown(x, key)), nil
	}

	consumer := auth.Consumer(x, c.Consumer.ID)
	if consumer == nil {
		return p.unauthorized("Unauthorized", "the credential's consumer does not exist"), nil
	}
	auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.ID, Entity: c})
	return auth.Failure{}, nil
}

// lookUp returns the credential that has a key or its hash, or nil. An expired key may no longer have one.
func lookUp(x *pdk.Exchange, key string) (c *Credential, expired bool) {
	var hash string
	c, _ = x.View.ByKey(Credentials, "key", key).(*Credential)
	if c == nil {
		hash = x.Text.Commit(appendHash(x.Text.Reserve(hashLength), key))
		c, _ = x.View.ByKey(Credentials, "key_hash", hash).(*Credential)
	}
	if c == nil {
		view, remembers := x.View.(pdk.ExpiredKeysView)
		return nil, remembers && view.KeyHasExpired(hash)
	}
	return c, c.ExpiresAt > 0 && float64(x.Start.UnixMilli()) >= c.ExpiresAt*1000
}

func (p *plugin) unauthorized(message, why string) auth.Failure {
	return auth.Failure{Status: 401, Message: message, Challenge: p.challenge, Reason: why}
}

// findKey returns the API key, its name and the number of times that the name occurs; count is 0 if there is no
// key.
func (p *plugin) findKey(x *pdk.Exchange) (key, name string, count int) {
	var body *payload.Payload
	var parsed bool
	for _, name = range p.KeyNames {
		found := false
		if p.KeyInHeader {
			header := x.Request.Header.ResolveName(name)
			count = x.Request.Header.Count(header)
			if count > 0 {
				key = p.keyInHeader(x, header)
				found = true
			}
		}

		if !found && p.KeyInQuery && x.Request.RawQuery != "" {
			count = pdk.QueryCount(x.Request.RawQuery, name)
			if count > 0 {
				arg, _ := pdk.QueryArg(x.Request.RawQuery, name)
				if count == 1 && !arg.HasValue {
					continue // skip a parameter without a value, such as "?apikey"
				}
				key = pdk.Unescape(&x.Text, arg.Value)
				found = true
			}
		}

		if !found && p.KeyInBody {
			if !parsed {
				body = bodyargs.Read(x, maxBody)
				parsed = true
			}
			if body == nil {
				continue
			}
			count = body.Count(name)
			if count > 0 {
				var text bool
				key, text, _ = body.Get(name)
				if !text {
					if strings.HasPrefix(key, "[") {
						return "", name, 2 // an array counts as a duplicate, like a repeated parameter
					}
					continue
				}
				found = true
			}
		}

		if found {
			return key, name, count
		}
	}
	return "", "", 0
}

// removeKey removes the key from the headers, query and body of the upstream request.
func (p *plugin) removeKey(x *pdk.Exchange, name string) {
	x.HideHeader(x.Request.Header.ResolveName(name))
	x.HideQueryArg(name)
	if !p.KeyInBody {
		return
	}

	body := bodyargs.Read(x, maxBody)
	if body == nil {
		return
	}
	if deleted := body.Del(name); deleted {
		x.SetBody(body.Encode())
	}
}
