package rest

import (
	"net/http"
	"strings"
)

// FromDecK reports whether the client is decK.
func (c *Call) FromDecK() bool { return strings.HasPrefix(c.Request.UserAgent(), "decK/") }

// WantsExtras reports whether the query has extra=true, which asks for what Kong 3.9 lacks.
func (c *Call) WantsExtras() (bool, error) {
	switch c.Request.URL.Query().Get("extra") {
	case "", "false":
		return false, nil
	case "true":
		return true, nil
	}
	return false, NewError(http.StatusBadRequest, "extra: expected true or false")
}
