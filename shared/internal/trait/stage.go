package trait

// Stage is a part of a route's access phase.
type Stage uint8

// The stages, in the order in which they run: guards decide before anything responds or calls out.
//
// Priorities order the plugins within a stage. A config that declares no stage is in the one that its priority falls into, and
// a config that an ordering concerns is not moved up. Package match/chain applies this list.
const (
	// ByPriority is the stage of a config that declares none.
	ByPriority Stage = iota

	// Entry has what precedes the logins: pre-function, tracing, bot-detection and cors.
	Entry
	// Address has ip-restriction and geo-restriction, so that a denied address cannot try a password.
	Address
	// Login ends with the last login or access list.
	Login
	// Refusal has the terminations of 400 or more, so that a suspended consumer uses up no quota.
	// That of the anonymous consumer is not among them, so that limits still stop the guessing of keys.
	Refusal
	// Policy has the limits, validators and transformers.
	Policy
	// LastCheck has the terminations and signature checks whose priority is below that of the first plugin in Call.
	LastCheck
	// Call starts with the first plugin that calls a server or responds in its access phase, and has all that follow it.
	Call

	// The other stages are the phase Serve, which follows all access phases and precedes the caches.

	// Exception has the terminations below 400 that pick their requests, such as a health page on the route of a function.
	Exception
	// Serve has what responds in place of the upstream: MCP, redirect, functions, other terminations below 400 and mocking.
	Serve
	// Placeholder has the terminations that ingress controllers give to routes without a backend.
	Placeholder
)

// Responds reports whether the stage is a part of the phase Serve.
func (s Stage) Responds() bool { return s >= Exception }
