package jwtsigner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// rules are the checks of a JWT's claims, or of an introspection response.
type rules struct {
	VerifyExpiry    bool       `json:"verify_*_expiry"`
	VerifyNotBefore bool       `json:"verify_*_notbefore"`
	VerifyIssuer    bool       `json:"verify_*_issuer"`
	VerifySubject   bool       `json:"verify_*_subject"`
	VerifyAudience  bool       `json:"verify_*_audience"`
	VerifyScopes    bool       `json:"verify_*_scopes"`
	ExpiryClaim     []string   `json:"*_expiry_claim"`
	NotBeforeClaim  []string   `json:"*_notbefore_claim"`
	IssuerClaim     []string   `json:"*_issuer_claim"`
	SubjectClaim    []string   `json:"*_subject_claim"`
	AudienceClaim   []string   `json:"*_audience_claim"`
	ScopesClaim     []string   `json:"*_scopes_claim"`
	Leeway          float64    `json:"*_leeway"`
	Issuers         []string   `json:"*_issuers_allowed"`
	Subjects        []string   `json:"*_subjects_allowed"`
	Audiences       []string   `json:"*_audiences_allowed"`
	Scopes          []string   `json:"*_scopes_required"`
	RequiredClaims  [][]string `json:"*_required_claims"`
	OptionalClaims  [][]string `json:"*_optional_claims"`
	ConsumerClaim   []string   `json:"*_consumer_claim"`
	ConsumerBy      []string   `json:"*_consumer_by"`
}

// apply checks claims and records the outcome in t.
func (r *rules) apply(t *token, claims string) {
	var expires int64
	var expiresErr error
	if r.VerifyExpiry {
		expires, expiresErr = r.timeClaim(true, r.ExpiryClaim, claims)
	}
	notBefore, notBeforeErr := r.timeClaim(r.VerifyNotBefore, r.NotBeforeClaim, claims)
	notBefore = max(notBefore-idp.IssuerSkew, 0)

	t.periods = append(t.periods, idp.Validity{NotBefore: notBefore, Expires: expires, Leeway: int64(r.Leeway)})
	t.refusal = cmp.Or(t.refusal, expiresErr, notBeforeErr, r.checkValues(claims))
}

// unlessSetIn returns the requirements on subject, audience and scopes that other leaves open.
func (r *rules) unlessSetIn(other *rules) *rules {
	rest := *r
	rest.RequiredClaims = nil
	rest.VerifyIssuer = false // the introspection endpoint stands for the issuer
	rest.VerifySubject = r.VerifySubject && other.VerifySubject && other.Subjects == nil
	rest.VerifyAudience = r.VerifyAudience && other.VerifyAudience && other.Audiences == nil
	rest.VerifyScopes = r.VerifyScopes && other.VerifyScopes && other.Scopes == nil
	return &rest
}

func (r *rules) timeClaim(required bool, path []string, claims string) (int64, error) {
	seconds, err := idp.TimeClaim(claims, path...)
	if err == nil && seconds == 0 && required && !r.isOptional(path) {
		return 0, missingClaim(path)
	}
	return seconds, err
}

func (r *rules) checkValues(claims string) error {
	for _, path := range r.RequiredClaims {
		if !idp.FindClaim(path, claims).Exists() {
			return missingClaim(path)
		}
	}

	for _, rule := range []struct {
		enabled        bool
		path, accepted []string
		matches        func(gjson.Result, []string) bool
		refusal        error
		field          reason.Plain
	}{
		{r.VerifyIssuer, r.IssuerClaim, r.Issuers, equalsAny, errors.New("issuer not allowed"), "issuers_allowed"},
		{r.VerifySubject, r.SubjectClaim, r.Subjects, equalsAny, idp.ForbiddenError("subject not allowed"), "subjects_allowed"},
		{r.VerifyAudience, r.AudienceClaim, r.Audiences, includesAny, idp.ForbiddenError("audience not allowed"), "audiences_allowed"},
		{r.VerifyScopes, r.ScopesClaim, r.Scopes, includesAny, idp.ForbiddenError("required scopes not found"), "scopes_required"},
	} {
		claim := idp.FindClaim(rule.path, claims)
		excused := !claim.Exists() && r.isOptional(rule.path)
		if rule.enabled && len(rule.accepted) > 0 && !excused && !rule.matches(claim, rule.accepted) {
			return idp.Mismatch(rule.refusal, rule.path, idp.ClaimValues(claim), rule.field, rule.accepted)
		}
	}

	return nil
}

func equalsAny(claim gjson.Result, accepted []string) bool {
	return slices.Contains(accepted, claim.String())
}

func includesAny(claim gjson.Result, accepted []string) bool {
	return idp.SatisfiesAny(idp.ClaimValues(claim), accepted)
}

func (r *rules) isOptional(path []string) bool {
	return slices.ContainsFunc(r.OptionalClaims, func(optional []string) bool { return slices.Equal(optional, path) })
}

func missingClaim(path []string) error {
	return fmt.Errorf("the token has no %s claim", strings.Join(path, "."))
}

// consumerName is a claim's value and the consumer fields to look it up in.
type consumerName struct {
	value  string
	fields []string
}

func (r *rules) nameConsumer(t *token, claims string) {
	if len(r.ConsumerClaim) > 0 {
		t.consumers = append(t.consumers, consumerName{idp.FindClaim(r.ConsumerClaim, claims).String(), r.ConsumerBy})
	}
}
