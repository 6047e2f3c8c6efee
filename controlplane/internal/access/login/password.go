package login

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// ErrInvitation is the error of Register for a token that is not valid.
var ErrInvitation = errors.New("the invitation is unknown, used or expired")

// Invite returns a one-time token with which an admin sets a password, and the web UI's link for it. The
// token is in the link's fragment, which reaches no access log.
func (s *Service) Invite(r *http.Request, realm *access.Realm, u *access.User) (token, link string, err error) {
	token, err = realm.Invite(u, s.o.InvitationTTL)
	return token, s.o.UI.url(r) + "#" + url.Values{"invitation": {token}, "username": {u.Name}}.Encode(), err
}

// Register sets the password of an invited admin.
func (s *Service) Register(r *http.Request, token, name, password string) error {
	u, err := s.o.Directory.Invited(r.Context(), token)
	if err == nil {
		if name != u.Name {
			return ErrInvitation
		}
		attribute(r, u.ID, u.Name)
		_, err = s.o.Directory.SetPassword(r.Context(), u, password)
	}
	if errors.Is(err, access.ErrNotFound) {
		return ErrInvitation
	}
	return err
}

// ChangePassword replaces an admin's password and ends their sessions. The caller gets a new session.
func (s *Service) ChangePassword(w http.ResponseWriter, r *http.Request, name, old, password string) error {
	u, _, err := s.checkPassword(r, name, old)
	if err != nil {
		return err
	}
	u, err = s.o.Directory.SetPassword(r.Context(), u, password)
	if err != nil {
		return err
	}
	return s.ReplaceSession(w, r, u)
}

// HasSession reports whether the request has a session of the admin with this id. s may be nil.
func (s *Service) HasSession(r *http.Request, id string) bool {
	if s == nil {
		return false
	}
	p, err := s.Authenticate(r)
	return err == nil && p.ID == id
}

// ReplaceSession starts a new session for an admin whose request has changed the password, and so ended the old session.
func (s *Service) ReplaceSession(w http.ResponseWriter, r *http.Request, u *access.User) error {
	s.rememberBrowser(w, r, u)
	return s.startSession(w, r, u)
}
