package access

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Account makes a user of the default workspace an admin: a person who logs in, and who can have roles
// in any workspace.
type Account struct {
	Email        string `json:"email,omitempty"`
	CustomID     string `json:"custom_id,omitempty"`
	TokenEnabled bool   `json:"token_enabled"`
	// Active is set once the admin has accepted an invitation or logged in.
	Active       bool   `json:"active"`
	PasswordHash string `json:"password_hash,omitempty"`
	// SeparateToken means that the token was set independently of the password.
	SeparateToken bool `json:"separate_token,omitempty"`
	// InvitationHash is the digest of the open invitation's token. InvitationExpires is in Unix seconds.
	InvitationHash    string `json:"invitation_hash,omitempty"`
	InvitationExpires int64  `json:"invitation_expires,omitempty"`
	// SessionStamp is copied into each session. Replacing it ends them all.
	SessionStamp string `json:"session_stamp"`
	// Roles are the roles outside the default workspace.
	Roles []RoleRef `json:"roles,omitempty"`
	// Groups are the groups that the identity provider reported at the last login.
	Groups []string `json:"groups,omitempty"`
}

// NewAccount returns an account without credentials.
func NewAccount() *Account { return &Account{TokenEnabled: true, SessionStamp: rand.Text()} }

// FoldName lowercases ASCII letters only, so that no other character can stand in for one.
func FoldName(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, name)
}

func readAdmins(tx store.Tx) ([]*User, error) { return readAll[User](tx, KindUsers, `"account":{`) }

// Admins lists the admins.
func (r *Realm) Admins() ([]*User, error) { return readAdmins(r.tx) }

// Admin finds an admin by id, and otherwise by name or email address, or returns ErrNotFound.
func (r *Realm) Admin(key string) (*User, error) {
	u, err := findAdmin(r.tx, func(u *User) bool { return u.ID == key })
	if errors.Is(err, ErrNotFound) {
		return findAdmin(r.tx, func(u *User) bool { return u.Name == key || u.Account.Email == key })
	}
	return u, err
}

func findAdmin(tx store.Tx, match func(*User) bool) (*User, error) {
	admins, err := readAdmins(tx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(admins, match)
	if i < 0 {
		return nil, ErrNotFound
	}
	return admins[i], nil
}

// FindAdmin returns the first admin that matches, or ErrNotFound.
func (d *Directory) FindAdmin(ctx context.Context, match func(*User) bool) (u *User, err error) {
	err = d.store.View(ctx, func(tx store.Tx) error {
		u, err = findAdmin(tx, match)
		return err
	})
	return u, err
}

// loginIndexes ensures that a name, a custom id or an email address identifies only one admin.
func (u *User) loginIndexes() (indexes []store.Index) {
	for _, key := range []string{u.Name, u.Account.CustomID, u.Account.Email} {
		index := store.Index{Name: KindUsers + loginIndex, Key: FoldName(key), Exclusive: true}
		if key != "" && !slices.Contains(indexes, index) {
			indexes = append(indexes, index)
		}
	}
	return indexes
}

// PromoteBootstrapUser makes kong_admin an admin whose first password is its token, as in Kong.
func (d *Directory) PromoteBootstrapUser(ctx context.Context) error {
	err := d.Update(ctx, DefaultWorkspace, "let "+bootstrapUser+" log in", func(r *Realm) error {
		u, err := r.User(bootstrapUser)
		if err != nil || u.Account != nil {
			return err
		}
		u.Account = NewAccount()
		u.Account.Active = true
		u.Account.PasswordHash = u.TokenHash
		return r.SaveUser(u, nil)
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
