package gate

import (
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
)

// Settings are the thresholds of the gates.
type Settings struct {
	// MinRequests is the sample that each side needs before a gate decides.
	MinRequests int `json:"min_requests"`
	// Increases are shares of all requests: 0.01 is one percentage point.
	Max5xxIncrease     float64 `json:"max_5xx_increase"`
	MaxNoRouteIncrease float64 `json:"max_no_route_increase"`
	MaxAuthIncrease    float64 `json:"max_auth_increase"`
	// The p99 gate fails only when both of these are exceeded.
	MaxP99Ratio      float64 `json:"max_p99_ratio"`
	MinP99IncreaseMs float64 `json:"min_p99_increase_ms"`
	// Disabled names the gates to skip.
	Disabled []string `json:"disabled"`
}

// Defaults returns the settings of a rollout that gives none.
func Defaults() Settings {
	return Settings{
		MinRequests: 30, Max5xxIncrease: 0.01, MaxNoRouteIncrease: 0.01, MaxAuthIncrease: 0.01,
		MaxP99Ratio: 2, MinP99IncreaseMs: 50, Disabled: []string{},
	}
}

// Validate returns a *schema.Violation for a setting out of range.
func (s *Settings) Validate() error {
	const share = "expected a number from 0 to 1"
	optional := []string{LostNodes, ServerErrors, NoRoute, Auth, P99}
	switch {
	case s.MinRequests < 0:
		return schema.Violate("gates.min_requests", "must not be negative")
	case s.Max5xxIncrease < 0 || s.Max5xxIncrease > 1:
		return schema.Violate("gates.max_5xx_increase", share)
	case s.MaxNoRouteIncrease < 0 || s.MaxNoRouteIncrease > 1:
		return schema.Violate("gates.max_no_route_increase", share)
	case s.MaxAuthIncrease < 0 || s.MaxAuthIncrease > 1:
		return schema.Violate("gates.max_auth_increase", share)
	case s.MaxP99Ratio < 1 || s.MaxP99Ratio > 1000:
		return schema.Violate("gates.max_p99_ratio", "expected a number from 1 to 1000")
	case s.MinP99IncreaseMs < 0 || s.MinP99IncreaseMs > 60_000:
		return schema.Violate("gates.min_p99_increase_ms", "expected a number from 0 to 60000")
	case len(s.Disabled) > len(optional) || slices.ContainsFunc(s.Disabled, func(name string) bool { return !slices.Contains(optional, name) }):
		return schema.Violate("gates.disabled", "expected any of: "+strings.Join(optional, ", "))
	}
	return nil
}
