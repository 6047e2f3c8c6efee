package idp

import (
	"errors"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// Reasons to refuse a token.
var (
	ErrNoCredential = errors.New("no credentials")
	ErrExpired      = errors.New("token expired")
	ErrNotYetValid  = errors.New("token not valid yet")
	ErrInactive     = errors.New("token not active")
)

// ForbiddenError is the reason that an authenticated caller is denied access.
type ForbiddenError string

// Error implements error.
func (e ForbiddenError) Error() string { return string(e) }

// quoted matches the values in an error's text. They come from the request, a token or the provider.
var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// Reason returns the text of an error without quoted values, except for the provider's error code.
func Reason(err error) string {
	refusal, _ := errors.AsType[*Refusal](err)
	return quoted.ReplaceAllStringFunc(err.Error(), func(value string) string {
		if refusal != nil && value == `"`+refusal.Code+`"` {
			return value
		}
		return "***"
	})
}

// maxErrorLogs is the number of errors that a node logs per second.
const maxErrorLogs = 10

// ErrorLog limits the rate of a plugin's logged errors.
type ErrorLog struct{ second, count atomic.Int64 }

// LogError logs a request's failure that only an operator can fix.
func (l *ErrorLog) LogError(log hclog.Logger, x *pdk.Exchange, err error) {
	now := x.Start.Unix()
	if last := l.second.Load(); now > last && l.second.CompareAndSwap(last, now) {
		l.count.Store(0)
	}
	if l.count.Add(1) <= maxErrorLogs {
		log.Error("authentication failed", "request_id", strings.Clone(x.ID), "error", err)
	}
}

// BearerFailure converts the error of a token check to a response (RFC 6750, section 3).
func BearerFailure(err error, realm string) auth.Failure {
	f := auth.Failure{Status: 401, Message: "Unauthorized", Challenge: auth.Challenge("Bearer", realm), Reason: Reason(err)}
	_, forbidden := errors.AsType[ForbiddenError](err)
	switch {
	case errors.Is(err, ErrUnavailable):
		return auth.Failure{Status: 503, Message: "Authentication is unavailable", Reason: f.Reason}
	case forbidden:
		f.Status = 403
		f.Message = "Forbidden"
		f.Challenge += `, error="insufficient_scope"`
	case !errors.Is(err, ErrNoCredential):
		f.Challenge += `, error="invalid_token"`
	}
	return f
}
