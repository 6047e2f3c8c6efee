package ratelimiting

// Config is exported for the tests.
type Config = config

// Counters returns how many counters a node keeps for a plugin.
func Counters(state any) int { return state.(interface{ Len() int }).Len() }
