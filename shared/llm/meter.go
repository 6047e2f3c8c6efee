package llm

import "github.com/sluice-gateway/sluice/shared/pdk"

// Target identifies a model that a request may be sent to.
type Target struct {
	// Provider is the config's model.provider.
	Provider string
	// Model is the resolved model name, or "". It may come from the client.
	Model string
}

// Result holds the token usage and cost of one successful model call.
type Result struct {
	Target
	// Usage is the provider's count, or an estimate where it reports none.
	Usage Usage
	// Cost is calculated from the model's configured prices. It is 0 if there are none.
	Cost float64
	// BackgroundID is the ID of a finished background response, or "". Such a response is reported each
	// time that a client reads it, and should be charged once.
	BackgroundID string
}

// Meter limits and counts the model calls of one request. Its methods run on the request's
// goroutine.
type Meter interface {
	// Admit reports whether the target may be called. After a refusal or a failover it is
	// called again for the next target, so it must not end the exchange.
	Admit(x *pdk.Exchange, t Target) bool
	// Reject ends the exchange when no target was admitted.
	Reject(x *pdk.Exchange) error
	// Record is called once per successful model call, before the client receives the end of the
	// response. For an interrupted stream it is called in the log phase.
	Record(x *pdk.Exchange, r Result)
}

// SetMeter attaches a meter to a request. Call it in the access phase, before the plugins that
// call a model.
func SetMeter(x *pdk.Exchange, m Meter) { x.Meter = m }

// MeterOf returns the request's meter, or nil.
func MeterOf(x *pdk.Exchange) Meter {
	m, _ := x.Meter.(Meter)
	return m
}
