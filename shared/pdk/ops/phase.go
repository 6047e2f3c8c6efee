package ops

import (
	"strings"
)

// Phase that a function runs in.
type Phase uint8

// Phases, as bits of what a method allows.
const (
	Rewrite Phase = 1 << iota
	Access
	HeaderFilter
	BodyFilter
	Log
	Certificate
	Response
	Preread
)

// Sets of phases that operations allow.
const (
	// RequestPhases can change the request that the upstream gets.
	RequestPhases = Rewrite | Access
	// BodyPhases can wait, and so read the request body.
	BodyPhases = Rewrite | Access | Response
	// ExitPhases can change or replace the response.
	ExitPhases = Rewrite | Access | Response | HeaderFilter
	// AuthenticatedPhases can know the consumer.
	AuthenticatedPhases = Access | responsePhases

	responsePhases = Response | HeaderFilter | BodyFilter | Log
	httpPhases     = RequestPhases | responsePhases
)

func (p Phase) String() string {
	var names []string
	for _, named := range []struct {
		phase Phase
		name  string
	}{
		{Certificate, "certificate"},
		{Rewrite, "rewrite"},
		{Access, "access"},
		{Response, "response"},
		{HeaderFilter, "header_filter"},
		{BodyFilter, "body_filter"},
		{Log, "log"},
		{Preread, "preread"},
	} {
		if p&named.phase != 0 {
			names = append(names, named.name)
		}
	}
	return strings.Join(names, ", ")
}
