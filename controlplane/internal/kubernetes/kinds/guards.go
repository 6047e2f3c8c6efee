package kinds

import (
	"fmt"
	"regexp"
)

// These members of Gateway API 1.7 restrict access, and are newer than our Go types. A translator must obey or refuse them.

// ListenerFilters returns the path of the filters of a Gateway's or ListenerSet's listener.
func ListenerFilters(listener int) string { return fmt.Sprintf("spec.listeners[%d].filters", listener) }

// Routability returns the path of the routability of a Gateway's address.
func Routability(address int) string { return fmt.Sprintf("spec.addresses[%d].routability", address) }

var unknownGuard = regexp.MustCompile(`^spec\.(listeners\[\d+\]\.filters|addresses\[\d+\]\.routability)$`)

// IsUnknownGuard reports whether a path is a result of ListenerFilters or Routability.
func IsUnknownGuard(path string) bool { return unknownGuard.MatchString(path) }
