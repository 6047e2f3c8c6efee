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

// MaxBody is the maximum size in bytes of a body whose digest is verified.
const MaxBody = 128 << 20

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

func (p *plugin) access(x *pdk.Exchange) error { return auth.Access(x, p.Anonymous, p.attempt) }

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
	if !p.hasValidDate(x, "X-Date") && !p.hasValidDate(x, "Date") {
		if !hasSignature(h) {
			return refuse(msgInvalidDate, p.missing.Reason(x))
		}
		return refuse(msgInvalidDate, p.describeDate(x, h.Has("X-Date")))
	}

	from := "Proxy-Authorization"
	s, ok := parseSignature(h.Get(from))
	if !ok {
		from = "Authorization"
		s, ok = parseSignature(h.Get(from))
	}

	var violation string
	if ok {
		violation = p.checkPolicy(x, s)
	} else {
		violation = p.missing.Reason(x)
	}
	if p.HideCredentials {
		h.Del(from) // remove even an invalid signature, because the request may continue as the anonymous consumer
	}
	if violation != "" {
		return refuse(msgUnverified, violation)
	}

	// Prevent replay attacks: if a date header is signed, that header must be recent, and not just an
	// unsigned one.
	signsDate := s.covers("Date")
	signsXDate := s.covers("X-Date")
	isRecent := signsDate && p.hasValidDate(x, "Date")
	if signsXDate && !isRecent {
		isRecent = p.hasValidDate(x, "X-Date")
	}
	if (signsDate || signsXDate) && !isRecent {
		return refuse(msgInvalidDate, p.describeDate(x, signsXDate))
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
	if p.ValidateRequestBody {
		if why := checkDigest(x); why != "" {
			return refuse(msgMismatch, why)
		}
	}

	consumer := auth.Consumer(x, c.Consumer.ID)
	if consumer == nil {
		return refuse(msgUnverified, "the credential's consumer does not exist")
	}
	auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.Username, Entity: c})
	return auth.Failure{}, nil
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

// checkDigest returns "" if the body matches the Digest header, and otherwise the reason. Without that header,
// the body must be empty.
func checkDigest(x *pdk.Exchange) string {
	body, err := x.BufferBody(MaxBody)
	if err != nil {
		return "validate_request_body is true, but the body is too large or incomplete"
	}

	given := x.Request.Header.Get("Digest")
	switch {
	case given == "" && len(body) == 0:
		return ""
	case given == "":
		return "validate_request_body is true, but the request has a body and no Digest header"
	case !strings.HasPrefix(given, "SHA-256="):
		return "the Digest header does not start with 'SHA-256='"
	case isHex(strings.TrimPrefix(given, "SHA-256=")):
		return "the Digest header is in hex; expected base64 of the binary SHA-256"
	}

	sum := sha256.Sum256(body)
	if !hmac.Equal([]byte("SHA-256="+base64.StdEncoding.EncodeToString(sum[:])), []byte(given)) {
		return reason.Format(&x.Text, "the Digest header is not the base64 of the SHA-256 of the body's %v bytes", len(body))
	}
	return ""
}
