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
