package pdk

// Failover lets a plugin send a different request to a different upstream when an attempt
// fails. Unlike a RetryPolicy, it may change the address, headers and body.
type Failover interface {
	// Next is called on the request's goroutine after every attempt, before the response
	// phases. It returns nil to keep the result. Otherwise the host discards the result, calls
	// redirect to rewrite the request, and sends it. Next must not change the request itself.
	Next(x *Exchange, a Attempt) (redirect func(x *Exchange))
}

// Attempt is the result of sending a request upstream.
type Attempt struct {
	// Fault is why there is no response; 0 means that Exchange.Response has the upstream's.
	Fault Fault
	// Sent reports whether the upstream may have received the request.
	Sent bool
	// Replayable is false when the request body is used up. Next must then return nil.
	Replayable bool
}
