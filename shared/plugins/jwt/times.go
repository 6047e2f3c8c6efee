package jwt

import (
	"math"
	"slices"
	"time"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// timeClaim is the claim exp or nbf. The zero value means that it is absent or null.
type timeClaim struct {
	seconds           float64 // Unix time
	present, isNumber bool
}

func readTime(v gjson.Result) timeClaim {
	if v.Type != gjson.Number || math.IsInf(v.Num, 0) {
		return timeClaim{present: v.Type != gjson.Null}
	}
	return timeClaim{seconds: v.Num, present: true, isNumber: true}
}

// checkTimes returns a message for each time claim that fails, or nil. A claim counts if it is present, and
// claims_to_verify makes it required.
func (p *plugin) checkTimes(t verifiedToken, now time.Time) (claimErrors map[string]string) {
	fail := func(claim, message string) {
		if claimErrors == nil {
			claimErrors = map[string]string{}
		}
		claimErrors[claim] = message
	}
	check := func(name string, claim timeClaim, holds bool, message string) {
		switch {
		case !claim.present && !slices.Contains(p.ClaimsToVerify, name):
		case !claim.isNumber:
			fail(name, "must be a number")
		case !holds:
			fail(name, message)
		}
	}

	seconds := float64(now.UnixMilli()) / 1000
	check("exp", t.exp, seconds < t.exp.seconds, "token expired")
	check("nbf", t.nbf, seconds+idp.IssuerSkew >= t.nbf.seconds, "token not valid yet")

	expiresTooLate := !t.exp.present || t.exp.seconds-seconds > p.MaximumExpiration
	if p.MaximumExpiration > 0 && claimErrors == nil && expiresTooLate {
		fail("exp", "exceeds maximum allowed expiration")
	}
	return claimErrors
}

// describeTimes returns the reason for the result of checkTimes.
func (p *plugin) describeTimes(x *pdk.Exchange, token verifiedToken, claimErrors map[string]string) string {
	t := &x.Text
	now := float64(x.Start.UnixMilli()) / 1000
	name := "exp"
	claim := token.exp
	if claimErrors[name] == "" {
		name = "nbf"
		claim = token.nbf
	}

	ahead := reason.Seconds(math.Ceil(claim.seconds - now))
	switch {
	case !claim.present:
		return reason.Format(t, "the token has no numeric claim %v, which claims_to_verify requires", name)
	case !claim.isNumber:
		return reason.Format(t, "the token's claim %v is not a number; issue it as Unix seconds without quotes, or leave it out", name)
	case name == "nbf":
		return reason.Format(t, "token not valid yet: its nbf is %v ahead of this node's clock; check both clocks, and that nbf is in seconds", ahead)
	case claim.seconds <= now:
		return reason.Format(t, "token expired %v ago; the client needs a new one", reason.Seconds(now-claim.seconds))
	}
	return reason.Format(t, "the token expires in %v, but maximum_expiration is %v", ahead, reason.Seconds(p.MaximumExpiration))
}
