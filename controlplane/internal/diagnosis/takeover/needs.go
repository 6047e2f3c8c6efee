package takeover

import (
	"slices"
	"strings"
)

// Needs is what a copy of a route needs in order to outrank a broader route.
type Needs struct {
	// Expression means that only an expression can, so the other fields are not set.
	Expression bool
	// Conditions are the fields that it must take from the broader route.
	Conditions []string
	// Regex means that its path must be a regular expression with a higher regex_priority.
	Regex bool
}

// Needs compares the routes of a loss. With the broader route's conditions, a copy is at least its equal, and the paths decide.
func (l Loss) Needs() (n Needs) {
	own, rival := l.own.route, l.rival.route
	if own.Expression != "" || rival.Expression != "" {
		return Needs{Expression: true}
	}

	hasExactHosts := len(own.Hosts) > 0 && !slices.ContainsFunc(own.Hosts, func(host string) bool { return strings.Contains(host, "*") })
	if len(rival.Hosts) > 0 && !hasExactHosts && !slices.Equal(own.Hosts, rival.Hosts) {
		n.Conditions = append(n.Conditions, "hosts")
	}
	if len(rival.Methods) > 0 && len(own.Methods) == 0 {
		n.Conditions = append(n.Conditions, "methods")
	}
	if len(rival.Headers) > len(own.Headers) {
		n.Conditions = append(n.Conditions, "headers")
	}
	if len(rival.SNIs) > 0 && len(own.SNIs) == 0 {
		n.Conditions = append(n.Conditions, "snis")
	}

	winsByPath := !l.rival.text.Regex && (l.own.text.Regex || len(l.own.text.Text) > len(l.rival.text.Text))
	n.Regex = !winsByPath
	return n
}
