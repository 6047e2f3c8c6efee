package access

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// TokenRequest describes an admin token to create.
type TokenRequest struct {
	Name string
	Role Role
	// Workspace is the name of the workspace to bind the token to, or "".
	Workspace string
	// MustExist makes a Workspace that does not exist yet fail with ErrNoWorkspace.
	MustExist bool
	// ExpiresAt is when the token expires; the zero time means never.
	ExpiresAt time.Time
	// Comment is free text.
	Comment string
	// CreatedBy names the creator.
	CreatedBy string
}

// MaxNameLength limits the names of tokens, users, roles and groups, in bytes.
const MaxNameLength = 128

const maxCommentLength = 1024

// Check validates the request and returns the name of the invalid field with the error.
func (r *TokenRequest) Check(now time.Time) (field string, err error) {
	switch {
	case r.Name == "":
		return "name", errors.New("required field missing")
	case len(r.Name) > MaxNameLength:
		return "name", fmt.Errorf("length must be at most %d", MaxNameLength)
	case !isValidName(r.Name):
		return "name", errors.New("expected letters, digits and any of . - _ ~ @")
	case r.Role == "":
		return "role", errors.New("required field missing")
	case !slices.Contains(Roles(), r.Role):
		return "role", errors.New("expected one of: observer, read-only, editor, admin")
	case !r.ExpiresAt.IsZero() && !r.ExpiresAt.After(now):
		return "expires_at", errors.New("must be in the future")
	case len(r.Comment) > maxCommentLength:
		return "comment", fmt.Errorf("length must be at most %d", maxCommentLength)
	}
	return "", nil
}

func isValidName(s string) bool {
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
