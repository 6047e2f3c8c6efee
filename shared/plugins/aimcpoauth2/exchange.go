package aimcpoauth2

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// renewalSeconds is how long before its expiry an exchanged token is replaced.
const renewalSeconds = 5

// exchangeToken returns the token (RFC 8693) that replaces the subject token. lookup is the subject token's cache lookup.
func (p *plugin) exchangeToken(x *pdk.Exchange, lookup idp.Lookup, subject *identity) (upstreamToken, error) {
	actor, err := p.takeActorToken(x)
	if err != nil {
		return upstreamToken{}, err
	}
	lookup.Scope = lookup.Scope.With("exchange")
	lookup.Key += " " + actor
	id, err := p.findIdentity(x, lookup, func() (idp.Entry[identity], error) { return p.requestExchange(x, subject, actor) })
	if err != nil {
		return upstreamToken{}, err
	}
	return id.upstream, nil
}

func (p *plugin) takeActorToken(x *pdk.Exchange) (string, error) {
	switch r := &p.Exchange.Request; r.ActorSource {
	case "config":
		return r.ActorToken, nil
	case "header":
		actor, _ := idp.CutBearer(x.Request.Header.Get(r.ActorHeader))
		if actor == "" {
			return "", errors.New("no actor token")
		}
		x.Request.Header.Del(r.ActorHeader)
		x.DistinguishCaller("actor", actor)
		return actor, idp.CheckSyntax(actor)
	}
	return "", nil
}

func (p *plugin) requestExchange(x *pdk.Exchange, subject *identity, actor string) (entry idp.Entry[identity], err error) {
	call := p.newExchangeCall(x, subject.credential.Token, actor)
	granted, err := p.exchanger.Grant(call)
	if err != nil {
		return entry, err
	}

	scope, _ := granted.Extra("scope").(string)
	claims, err := exchangedClaims(granted.AccessToken, cmp.Or(scope, call.Args.Get("scope")), subject.upstream.claims)
	if err != nil {
		return entry, idp.Unavailable("token endpoint", err)
	}

	id := &identity{upstream: upstreamToken{authorization: "Bearer " + granted.AccessToken, claims: claims}}
	if !p.Exchange.Cache.Enabled {
		return id.cachedUntil(0), nil
	}

	lifetime := p.Exchange.Cache.TTL
	if !granted.Expiry.IsZero() {
		lifetime = int64(time.Until(granted.Expiry).Seconds()) - renewalSeconds
	}
	return id.cachedUntil(x.Start.Unix() + lifetime), nil
}

func (p *plugin) newExchangeCall(x *pdk.Exchange, subject, actor string) *idp.Call {
	r := &p.Exchange.Request
	args := map[string]string{
		"grant_type": "urn:ietf:params:oauth:grant-type:token-exchange", "subject_token": subject, "subject_token_type": r.SubjectType,
		"requested_token_type": r.RequestedType, "resource": r.Resource, "scope": strings.Join(r.Scopes, " "),
	}
	if actor != "" {
		args["actor_token"] = actor
		args["actor_token_type"] = r.ActorType
	}
	call := p.newCall(x, p.exchangeClient())
	call.Args["audience"] = r.Audience
	for name, value := range args {
		if value != "" {
			call.Args.Set(name, value)
		}
	}
	return call
}

// exchangedClaims returns the claims of a token that came straight from the token endpoint, so its signature
// needs no check. An opaque token has the subject's claims, with the granted scope.
func exchangedClaims(token, scope, subject string) (string, error) {
	if err := idp.CheckSyntax(token); err != nil {
		return "", err
	}
	if t, err := idp.ParseJWT(token); err == nil {
		return t.Claims, nil
	}
	claims, err := schema.DecodeObject([]byte(subject))
	if err != nil || scope == "" {
		return subject, err
	}
	claims["scope"] = scope
	text, err := json.Marshal(claims)
	return string(text), err
}
