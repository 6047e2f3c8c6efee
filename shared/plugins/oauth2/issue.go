package oauth2

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// writeTimeout bounds how long a client waits for the control plane.
const writeTimeout = 5 * time.Second

// grant describes the token to issue.
type grant struct {
	client  *Credential
	service string // service ID; "" for a global token
	user    string
	scope   string
	// refreshable requests a refresh token as well.
	refreshable bool
	// id and refresh are the ID and refresh token that follow from an earlier token. If empty, they are
	// generated.
	id, refresh string
}

// decision is the result of checking a request to an endpoint. It has either refusal or the other fields.
type decision struct {
	// refusal is the body of an error response.
	refusal schema.Object
	client  *Credential
	// issue stores a token or a code for client, and returns the body of the response.
	issue func() (schema.Object, error)
}

func refuse(response schema.Object) decision { return decision{refusal: response} }

// grantToken decides to issue a token.
func (p *plugin) grantToken(g grant) decision {
	return decision{client: g.client, issue: func() (schema.Object, error) { return p.issueToken(g) }}
}

// redeem is grantToken in exchange for a code or a refresh token. If a concurrent request deletes that first, the response is late.
func (p *plugin) redeem(g grant, deletion pdk.EntityWrite, late schema.Object) decision {
	issue := func() (schema.Object, error) {
		response, err := p.issueToken(g, deletion)
		if errors.Is(err, pdk.ErrWriteNotFound) {
			return late, nil
		}
		return response, err
	}
	return decision{client: g.client, issue: issue}
}

// take makes the request wait for the guards, and then passes the body of its response to respond. Only a request
// that would succeed counts for the application's consumer, so that nobody can use up its quota with just a client ID.
func (p *plugin) take(x *pdk.Exchange, d decision, respond func(response schema.Object) error) {
	if c := d.client; c != nil {
		if consumer := auth.Consumer(x, entity.RefID(c.Consumer)); consumer != nil {
			auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.ClientID, Entity: c})
		} else {
			d = refuse(withReason(errorResponse("invalid_client", "Invalid client authentication"), "the application's consumer does not exist"))
		}
	}

	x.Serve = func(x *pdk.Exchange) error {
		if d.issue == nil {
			return respond(d.refusal)
		}
		response, err := d.issue()
		if err != nil {
			return p.respondUnavailable(x, err)
		}
		return respond(response)
	}
}

// issueToken stores a new access token and returns the token response. The extra writes are applied in
// the same transaction.
func (p *plugin) issueToken(g grant, extra ...pdk.EntityWrite) (schema.Object, error) {
	expires := int64(p.TokenExpiration)
	if g.refreshable && g.refresh == "" && expires > 0 {
		g.refresh = schema.RandomString()
	}

	access := schema.RandomString()
	body := schema.Object{
		"access_token": access, "refresh_token": nullIfEmpty(g.refresh), "expires_in": expires,
		"credential": schema.Object{"id": g.client.ID}, "authenticated_userid": nullIfEmpty(g.user), "scope": nullIfEmpty(g.scope),
	}
	if g.service != "" {
		body["service"] = schema.Object{"id": g.service}
	}
	if g.id != "" {
		body["id"] = g.id
	}
	if ttl := p.tokenTTL(expires, g.refresh != ""); ttl > 0 {
		body["ttl"] = ttl
	}

	if err := p.writeEntities(append(extra, insertWrite(Tokens, body))...); err != nil {
		return nil, err
	}

	response := schema.Object{"access_token": access, "token_type": "bearer"}
	if expires > 0 {
		response["expires_in"] = expires
	}
	if g.refresh != "" {
		response["refresh_token"] = g.refresh
	}
	return response, nil
}

func insertWrite(def *entity.Def, body schema.Object) pdk.EntityWrite {
	b, err := schema.EncodeJSON(body)
	if err != nil {
		panic(err) // unreachable: body holds only strings and numbers
	}
	id, _ := body["id"].(string)
	return pdk.EntityWrite{Op: pdk.WriteInsert, Kind: def.Kind(), ID: id, Body: b}
}

func deleteWrite(def *entity.Def, id string) pdk.EntityWrite {
	return pdk.EntityWrite{Op: pdk.WriteDelete, Kind: def.Kind(), ID: id}
}

func (p *plugin) writeEntities(writes ...pdk.EntityWrite) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	if err := p.control.Write(ctx, writes...); err != nil {
		return fmt.Errorf("store token: %w", err)
	}
	return nil
}

// respondUnavailable responds with 503 if err is temporary, and otherwise returns it.
func (p *plugin) respondUnavailable(x *pdk.Exchange, err error) error {
	var why, description string
	switch {
	case errors.Is(err, pdk.ErrControlPlaneUnreachable), errors.Is(err, pdk.ErrControlBusy):
		why = "the control plane cannot store the token"
		description = "Tokens cannot be issued because the control plane is unreachable"
	case errors.Is(err, auth.ErrBusy):
		why = err.Error()
		description = "Too many client secrets are being checked"
	default:
		return err
	}

	setNoStore(x)
	x.Response.Header.Set("Retry-After", "1")
	return x.WithReason(why).ExitJSON(503, errorBody{"temporarily_unavailable", description})
}
