package gate

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Names of the gates.
const (
	Rejected     = "rejected_config"
	LostNodes    = "lost_nodes"
	ServerErrors = "5xx"
	NoRoute      = "no_route_404"
	Auth         = "401_403"
	P99          = "p99"
	Success      = "success"
	Redirects    = "3xx"
	TLSHandshake = "tls_handshake"
)

// Settings are the thresholds of the gates.
type Settings struct {
	// MinRequests is the number of requests that both the staged nodes and the baseline need before a
	// gate decides.
	MinRequests int `json:"min_requests"`
	// These thresholds are fractions of all requests: 0.01 is one percentage point.
	Max5xxIncrease     float64 `json:"max_5xx_increase"`
	MaxNoRouteIncrease float64 `json:"max_no_route_increase"`
	MaxAuthIncrease    float64 `json:"max_auth_increase"`
	Max3xxIncrease     float64 `json:"max_3xx_increase"`
	MaxSuccessDecrease float64 `json:"max_success_decrease"`
	// The p99 gate fails only when both MaxP99Ratio and MinP99IncreaseMs are exceeded.
	MaxP99Ratio      float64 `json:"max_p99_ratio"`
	MinP99IncreaseMs float64 `json:"min_p99_increase_ms"`
	// ExpectedStatuses are the HTTP statuses that the change is meant to cause. No gate counts them as
	// failures.
	ExpectedStatuses []int `json:"expected_statuses"`
	// Disabled names the gates to skip.
	Disabled []string `json:"disabled"`
}

const defaultTolerance = 0.01

// Defaults returns the default settings.
func Defaults() Settings {
	return Settings{
		MinRequests:        30,
		Max5xxIncrease:     defaultTolerance,
		MaxNoRouteIncrease: defaultTolerance,
		MaxAuthIncrease:    defaultTolerance,
		Max3xxIncrease:     defaultTolerance,
		MaxSuccessDecrease: defaultTolerance,
		MaxP99Ratio:        2,
		MinP99IncreaseMs:   50,
		ExpectedStatuses:   []int{},
		Disabled:           []string{},
	}
}

// Validate returns a *schema.Violation for a setting out of range.
func (s *Settings) Validate() error {
	const share = "expected a number from 0 to 1"
	optional := []string{LostNodes, ServerErrors, NoRoute, Auth, P99, Success, Redirects, TLSHandshake}
	switch {
	case s.MinRequests < 0:
		return schema.Violate("gates.min_requests", "must not be negative")
	case s.Max5xxIncrease < 0 || s.Max5xxIncrease > 1:
		return schema.Violate("gates.max_5xx_increase", share)
	case s.MaxNoRouteIncrease < 0 || s.MaxNoRouteIncrease > 1:
		return schema.Violate("gates.max_no_route_increase", share)
	case s.MaxAuthIncrease < 0 || s.MaxAuthIncrease > 1:
		return schema.Violate("gates.max_auth_increase", share)
	case s.Max3xxIncrease < 0 || s.Max3xxIncrease > 1:
		return schema.Violate("gates.max_3xx_increase", share)
	case s.MaxSuccessDecrease < 0 || s.MaxSuccessDecrease > 1:
		return schema.Violate("gates.max_success_decrease", share)
	case s.MaxP99Ratio < 1 || s.MaxP99Ratio > 1000:
		return schema.Violate("gates.max_p99_ratio", "expected a number from 1 to 1000")
	case s.MinP99IncreaseMs < 0 || s.MinP99IncreaseMs > 60_000:
		return schema.Violate("gates.min_p99_increase_ms", "expected a number from 0 to 60000")
	case len(s.Disabled) > len(optional) || slices.ContainsFunc(s.Disabled, func(name string) bool { return !slices.Contains(optional, name) }):
		return schema.Violate("gates.disabled", "expected any of: "+strings.Join(optional, ", "))
	}

	for i, status := range s.ExpectedStatuses {
		if !hasOwnCounter(status) || slices.Contains(s.ExpectedStatuses[:i], status) {
			return schema.Violate("gates.expected_statuses", fmt.Sprintf("%d: expected distinct, commonly used statuses from 300 to 599", status))
		}
	}
	return nil
}

// hasOwnCounter reports whether data planes count a status individually, not only by its class.
func hasOwnCounter(status int) bool {
	const clientClosed = 499
	if status == clientClosed {
		return true
	}
	return status >= http.StatusMultipleChoices && http.StatusText(status) != "" &&
		!slices.Contains([]int{http.StatusUseProxy, http.StatusVariantAlsoNegotiates, http.StatusNotExtended}, status)
}

func (s *Settings) isGateDisabled(gate string) bool { return slices.Contains(s.Disabled, gate) }

// tolerance returns the increase in failure rate that a gate allows.
func (s *Settings) tolerance(gate string) float64 {
	switch gate {
	case ServerErrors:
		return s.Max5xxIncrease
	case NoRoute:
		return s.MaxNoRouteIncrease
	case Auth:
		return s.MaxAuthIncrease
	case Redirects:
		return s.Max3xxIncrease
	case Success:
		return s.MaxSuccessDecrease
	}
	return 0
}
