package access

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Request is what a new token should be.
type Request struct {
	Name string
	Role Role
	// Workspace that the token is bound to, by name; "" for none.
	Workspace string
	// MustExist refuses a Workspace that does not exist yet, with ErrNoWorkspace.
	MustExist bool
	// ExpiresAt ends the token; the zero time does not.
	ExpiresAt time.Time
	// Comment is free text.
	Comment string
	// By is who creates it.
	By string
}

const (
	longestName    = 128
	longestComment = 1024
)

// Check says what is wrong with a request, and with which field.
func (r *Request) Check(now time.Time) (field string, err error) {
	switch {
	case r.Name == "":
		return "name", errors.New("required field missing")
	case len(r.Name) > longestName:
		return "name", fmt.Errorf("length must be at most %d", longestName)
	case !plain(r.Name):
		return "name", errors.New("expected letters, digits and any of . - _ ~ @")
	case r.Role == "":
		return "role", errors.New("required field missing")
	case !slices.Contains(Roles(), r.Role):
		return "role", errors.New("expected one of: observer, read-only, editor, admin")
	case !r.ExpiresAt.IsZero() && !r.ExpiresAt.After(now):
		return "expires_at", errors.New("must be in the future")
	case len(r.Comment) > longestComment:
		return "comment", fmt.Errorf("length must be at most %d", longestComment)
	}
	return "", nil
}

func plain(s string) bool {
	for _, c := range []byte(s) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case c == '.' || c == '-' || c == '_' || c == '~' || c == '@':
		default:
			return false
		}
	}
	return true
}
