package e2e

import "strings"

// Events of a store that is lost, outdated or out of reach. Each is judged without the history.
type (
	// protectedRouteTried is a response to a request without a key, on a route that always needs one.
	protectedRouteTried struct {
		node   string
		status int
	}
	// newNodeProbed is the readiness of a node whose only source is a store that is known to be lost.
	newNodeProbed struct {
		node   string
		status int
	}
	// lostStoreWritten is the response of such a store to a partial write.
	lostStoreWritten struct {
		request string
		status  int
		body    string
	}
	// lostAccessAwaited is the problem list some time after the store lost the deletion of a consumer's key.
	lostAccessAwaited struct{ consumer, problems string }
	// fitnessAwaited is the readiness of a control plane, some time after it became fit or unfit to serve.
	fitnessAwaited struct {
		fit    bool
		status int
	}
	// failoverAwaited is the last response to a key that was deleted on a fit control plane, beside an unfit one.
	failoverAwaited struct {
		node    string
		request modelRequest
		status  int
	}
)

// namesActs reports whether a message tells the operator how to replace a lost store.
func namesActs(message string) bool {
	return strings.Contains(message, "restore") && strings.Contains(message, "nodes release")
}

func checkStoreEvent(event any) *modelViolation {
	switch e := event.(type) {
	case protectedRouteTried:
		if e.status != 401 {
			return violate(ruleDroppedRoute, "%s responds to /keys with %d, want 401", e.node, e.status)
		}
	case newNodeProbed:
		if e.status != 503 {
			return violate(ruleReadyOnLost, "the readiness of %s is %d, want 503", e.node, e.status)
		}
	case lostStoreWritten:
		if e.status != 503 || !namesActs(e.body) {
			return violate(ruleLostStoreWrite, "%s gets %d %s", e.request, e.status, e.body)
		}
	case lostAccessAwaited:
		if !strings.Contains(e.problems, e.consumer) {
			return violate(ruleUnnamedAccess, "it lacks the key of %s: %s", e.consumer, e.problems)
		}
	case fitnessAwaited:
		want := 503
		if e.fit {
			want = 200
		}
		if e.status != want {
			return violate(ruleWrongReadiness, "it is %d, want %d", e.status, want)
		}
	case failoverAwaited:
		if e.status != 401 {
			return violate(ruleNoFailover, "%s responds to the revoked %v with %d", e.node, e.request, e.status)
		}
	}
	return nil
}
