// Package hmacauth implements the hmac-auth plugin, which authenticates consumers by an HMAC signature
// over parts of the request. It defines the hmacauth_credentials entity.
package hmacauth

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // hmac-sha1 is a configurable algorithm
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// Plugin is the hmac-auth plugin.
var Plugin = &pdk.Plugin{
	Name:     "hmac-auth",
	Priority: 1030,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials},
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Anonymous: "config.anonymous"},
}

const (
	msgUnverified  = "HMAC signature cannot be verified"
	msgMismatch    = "HMAC signature does not match"
	msgInvalidDate = "HMAC signature cannot be verified, a valid date or x-date header is required for HMAC Authentication"
)

var algorithms = map[string]func() hash.Hash{
	"hmac-sha1": sha1.New, "hmac-sha224": sha256.New224, "hmac-sha256": sha256.New, "hmac-sha384": sha512.New384, "hmac-sha512": sha512.New,
}

type config struct {
	HideCredentials     bool     `json:"hide_credentials"`
	ClockSkew           float64  `json:"clock_skew"`
	Anonymous           string   `json:"anonymous"`
	ValidateRequestBody bool     `json:"validate_request_body"`
	EnforceHeaders      []string `json:"enforce_headers"`
	Algorithms          []string `json:"algorithms"`
	Realm               string   `json:"realm"`
}

type plugin struct {
	config
	challenge string
	missing   *reason.Missing
	searches  *searchLimiter
	attempt   func(x *pdk.Exchange) (auth.Failure, error)
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, challenge: auth.Challenge("hmac", c.Realm)}
	p.missing = reason.NewMissing("signature", sources).WithAnonymous(c.Anonymous)
	p.searches, _ = env.Shared("searches", func() any { return new(searchLimiter) }).(*searchLimiter)
	p.attempt = p.authenticate
	login := &pdk.Login{Reads: []string{"Authorization", "Proxy-Authorization"}, Yields: c.Anonymous != ""}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	if p.HideCredentials && auth.Skips(x, p.Anonymous) {
		auth.HideScheme(x, "Proxy-Authorization", "hmac")
		auth.HideScheme(x, "Authorization", "hmac")
	}
	return auth.Access(x, p.Anonymous, p.attempt)
}

// signature is a parsed hmac authorization header.
type signature struct {
	username, algorithm, value string
	headers                    []string
}

func (s *signature) covers(header string) bool {
	return slices.ContainsFunc(s.headers, func(name string) bool { return pdk.EqualFold(name, header) })
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	refuse := func(message, why string) (auth.Failure, error) {
		return auth.Failure{Status: 401, Message: message, Challenge: p.challenge, Reason: why}, nil
	}

	h := &x.Request.Header
	if !h.Has("Proxy-Authorization") && !h.Has("Authorization") {
		return refuse("Unauthorized", p.missing.Reason(x))
	}

	from := "Proxy-Authorization"
	s, ok := parseSignature(h.Get(from))
	if !ok {
		from = "Authorization"
		s, ok = parseSignature(h.Get(from))
	}
	if p.HideCredentials {
		defer auth.HideScheme(x, from, "hmac") // also after a failure, because the request may continue as the anonymous consumer
	}

	if !p.hasValidDate(x, "X-Date") && !p.hasValidDate(x, "Date") {
		if !ok {
			return refuse(msgInvalidDate, p.missing.Reason(x))
		}
		return refuse(msgInvalidDate, p.describeDate(x, h.Has("X-Date")))
	}

	if !ok {
		return refuse(msgUnverified, p.missing.Reason(x))
	}
	if violation := p.checkPolicy(x, s); violation != "" {
		return refuse(msgUnverified, violation)
	}

	c, _ := x.View.ByKey(Credentials, "username", s.username).(*Credential)
	if c == nil || c.Consumer == nil {
		return refuse(msgUnverified, "unknown username: no hmac-auth credential has it") // not quoted, because it may be a misplaced secret
	}
	if !auth.IsUsableSecret(c.Secret) {
		return refuse(msgUnverified, reason.Format(&x.Text, "the secret of %v is empty or a vault reference, which credentials do not resolve", c.Username))
	}

	given, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(s.value, "="))
	if err != nil {
		return refuse(msgMismatch, describeEncoding(s.value))
	}
	mac := hmac.New(algorithms[s.algorithm], []byte(c.Secret))
	text := signingString(&x.Request, s.headers)
	mac.Write(text)
	if !hmac.Equal(mac.Sum(nil), given) {
		return refuse(msgMismatch, p.describeMismatch(x, mismatch{signature: s, given: given, text: text, mac: mac}))
	}
	if why := p.checkSignedDate(x, s); why != "" {
		return refuse(msgInvalidDate, why)
	}
	if why := p.checkBody(x, s); why != "" {
		return refuse(msgMismatch, why)
	}

	consumer := auth.Consumer(x, c.Consumer.ID)
	if consumer == nil {
		return refuse(msgUnverified, "the credential's consumer does not exist")
	}
	auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.Username, Entity: c})
	x.MarkVerified(h.Get(from))
	return auth.Failure{}, nil
}

// checkSignedDate returns "" if the signature covers a recent date, and otherwise the reason. Whoever replays a
// request can replace a date that is not signed.
func (p *plugin) checkSignedDate(x *pdk.Exchange, s *signature) string {
	signsDate := s.covers("Date")
	signsXDate := s.covers("X-Date")
	switch {
	case signsDate && p.hasValidDate(x, "Date"), signsXDate && p.hasValidDate(x, "X-Date"):
		return ""
	case signsDate, signsXDate:
		return p.describeDate(x, signsXDate)
	}
	return "the signature covers no date, so it could be replayed; add date or x-date to its headers"
}

// hasValidDate reports whether the header holds a time within clock_skew of the request's start.
func (p *plugin) hasValidDate(x *pdk.Exchange, header string) bool {
	age, ok := ageOf(x, header)
	return ok && age.Abs() <= time.Duration(p.ClockSkew*float64(time.Second))
}

// ageOf returns the whole seconds from the time in a header to the request's start. The time is read as GMT
// regardless of its zone suffix.
func ageOf(x *pdk.Exchange, header string) (age time.Duration, ok bool) {
	const layout = "Mon, 02 Jan 2006 15:04:05"
	text := x.Request.Header.Get(header)
	date, err := http.ParseTime(text)
	if err != nil && len(text) >= len(layout) {
		date, err = time.Parse(layout, text[:len(layout)])
	}
	return x.Start.Truncate(time.Second).Sub(date), err == nil
}

// checkPolicy returns "" if the signature uses an allowed algorithm and covers all of enforce_headers, and
// otherwise the reason.
func (p *plugin) checkPolicy(x *pdk.Exchange, s *signature) string {
	if s.username == "" || s.value == "" {
		return "the hmac header has no username or no signature"
	}
	if !slices.Contains(p.Algorithms, s.algorithm) {
		return reason.Format(&x.Text, "the signature's algorithm is %v, but algorithms has %v", reason.Unverified(s.algorithm), p.Algorithms)
	}
	for _, name := range p.EnforceHeaders {
		if !slices.Contains(s.headers, name) {
			return describeUnsigned(x, s, name)
		}
	}
	return ""
}

// parseSignature parses `hmac username="u", algorithm="a", headers="h h", signature="s"`. Some clients
// quote the whole value.
func parseSignature(text string) (*signature, bool) {
	const scheme = "hmac "
	text = strings.TrimLeft(text, ` "`)
	if len(text) < len(scheme) || !strings.EqualFold(text[:len(scheme)], scheme) {
		return nil, false
	}

	s := &signature{}
	for text = text[len(scheme):]; ; {
		text = strings.TrimLeft(text, " \t,\"")
		name, rest, ok := strings.Cut(text, `="`)
		if !ok {
			return s, text == "" && s.username != "" && len(s.headers) > 0
		}
		value, after, ok := strings.Cut(rest, `"`)
		if !ok || (strings.Trim(after, ` "`) != "" && after[0] != ',') {
			return nil, false
		}

		switch strings.ToLower(strings.TrimSpace(name)) {
		case "username":
			s.username = value
		case "algorithm":
			s.algorithm = value
		case "headers":
			s.headers = strings.Split(value, " ")
		case "signature":
			s.value = value
		}
		text = after
	}
}
