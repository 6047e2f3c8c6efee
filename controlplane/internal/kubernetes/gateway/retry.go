package gateway

import (
	"fmt"
	"time"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// defaultAttempts is the default of Gateway API 1.7's CRDs. Earlier ones have none.
	defaultAttempts = 1
	// These are the largest values that the retry plugin takes.
	maxAttempts    = 100
	maxRetryDelay  = time.Hour
	maxRetryBudget = 100000
	// backoffCap is the longest delay, as a multiple of the rule's backoff.
	backoffCap = 10
)

// parseRetry converts the rule's retry to a config of the retry plugin.
func (rule *rule) parseRetry(v *graph.View) error {
	if rule.Retry == nil {
		return nil
	}

	config, err := retryConfig(rule.Retry)
	if err != nil {
		return err
	}

	if err := v.Validate(graph.Entity{Kind: "plugins", Fields: schema.Object{"name": "retry", "config": config}, Tenant: true}); err != nil {
		return fmt.Errorf("retry: %w", err)
	}
	rule.retry = config
	return nil
}

func retryConfig(spec *gatewayv1.HTTPRouteRetry) (schema.Object, error) {
	attempts := ptr.Deref(spec.Attempts, defaultAttempts)
	if attempts < 0 || attempts > maxAttempts {
		return nil, fmt.Errorf("retry.attempts: %d is not between 0 and %d", attempts, maxAttempts)
	}

	// A rule has no retry budget. The plugin's default one would end retries before the rule's attempts are used up.
	config := schema.Object{"retries": int64(attempts), "budget_percent": float64(100), "budget_min": int64(maxRetryBudget)}

	on := []string{"connect", "timeout", "reset"}
	var statuses []int64
	for _, code := range spec.Codes {
		if code < 400 || code > 599 {
			return nil, fmt.Errorf("retry.codes: %d is not between 400 and 599", code)
		}
		statuses = append(statuses, int64(code))
	}
	if statuses != nil {
		on = append(on, "status")
	}
	setList(config, "on", on)
	setList(config, "statuses", statuses)

	if spec.Backoff == nil {
		return config, nil
	}

	// The rule's backoff is a minimum, and the plugin's jitter takes up to half off a delay. So 100ms becomes
	// 200 ms, and the first delay is between 100 and 200 ms.
	backoff, err := time.ParseDuration(string(*spec.Backoff))
	if err != nil || backoff < 0 || backoff > maxRetryDelay/2 {
		return nil, fmt.Errorf("retry.backoff: %q is not a duration of at most %v", *spec.Backoff, maxRetryDelay/2)
	}
	config["backoff"] = (2 * backoff).Milliseconds()
	config["max_backoff"] = min(backoffCap*backoff, maxRetryDelay).Milliseconds()
	return config, nil
}
