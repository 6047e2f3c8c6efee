// Package failures defines which requests have failed, for a node's metrics and for the control plane's reports and alerts.
package failures

// Count returns how many of the requests with one status have failed. A request fails if it gets a 5xx or an equivalent
// gRPC error, unless it is among the configured ones, whose response the operator has asked for.
func Count(status int, requests, configured uint32) uint32 {
	if !IsServerError(status) || requests <= configured {
		return 0
	}
	return requests - configured
}

// IsServerError reports whether a status is a 5xx. It also takes the class 5, under which a status without its own counter is reported.
func IsServerError(status int) bool { return status == 5 || status/100 == 5 }
