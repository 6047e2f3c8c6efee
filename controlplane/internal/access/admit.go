package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"uuid"
)

// Errors of Admit.
var (
	ErrNoRole   = errors.New("the person has no role")
	ErrUnproven = errors.New("the person may not be this admin")
)

const doubtUnverified = "the provider has not verified the address"

// Proof is how far a person's claim to an admin's name can be trusted.
type Proof uint8

// Values of Proof.
const (
	// Refuted names neither match nor create an admin.
	Refuted Proof = iota
	// Asserted names come from a provider that does not say whether it has verified them.
	Asserted
	// Verified names are known to be the person's.
	Verified
)

// Login describes a person who has authenticated.
type Login struct {
	// Match selects the admin with the person's name.
	Match func(*User) bool
	// Template is the admin to create if none matches and Groups give a role; nil creates none.
	Template *User
	Groups   []string

	// Identity is nil for a login with a password. Its Subject is "" if the provider sent none.
	Identity *Identity
	// Proof decides whether Identity can be bound to an admin.
	Proof Proof
	// GroupsDelimiter separates Groups if the provider sends them as one string.
	GroupsDelimiter string
}

// Admit returns the admin of a login, and records their groups and identity.
func (d *Directory) Admit(ctx context.Context, l *Login) (u *User, err error) {
	err = d.Update(ctx, DefaultWorkspace, "log in", func(r *Realm) error {
		u, err = r.adminOf(l)
		if errors.Is(err, ErrNotFound) && l.Template != nil {
			u = &User{Record: Record{ID: uuid.New().String(), Name: l.Template.Name}, Enabled: true, Account: l.Template.Account}
			err = r.checkGroupsHaveRole(l.Groups)
		}
		if err != nil {
			return err
		}
		return r.recordLogin(u, l)
	})
	return u, err
}

func (r *Realm) recordLogin(u *User, l *Login) error {
	if !u.Enabled {
		return ErrDisabled
	}
	unchanged := u.WorkspaceID != "" && u.Account.Active && slices.Equal(u.Account.Groups, l.Groups)
	if !unchanged {
		u.Account.Active = true
		u.Account.Groups = l.Groups
		if err := r.SaveUser(u, nil); err != nil {
			return err
		}
	}
	if l.Identity == nil || l.Identity.Subject == "" {
		return nil
	}
	return r.Bind(u, *l.Identity)
}

// adminOf finds an admin by identity. The name counts only while neither the person nor the admin is bound.
func (r *Realm) adminOf(l *Login) (*User, error) {
	if l.Identity == nil {
		return findAdmin(r.tx, l.Match)
	}
	if u, err := r.boundAdmin(*l.Identity); !errors.Is(err, ErrNotFound) {
		return u, err
	}

	u, err := findAdmin(r.tx, l.Match)
	if errors.Is(err, ErrNotFound) && l.Proof == Refuted {
		return nil, fmt.Errorf("%w: %s", ErrUnproven, doubtUnverified)
	}
	if err != nil {
		return nil, err
	}

	doubt, err := r.doubtAbout(l, u)
	if err != nil || doubt == "" {
		return u, err
	}

	return nil, fmt.Errorf("%w: %s; to admit them, PUT /admins/%s/identity with issuer %.255q and subject %.255q",
		ErrUnproven, doubt, u.ID, l.Identity.Issuer, l.Identity.Subject)
}

// doubtAbout returns why a person cannot be bound to the admin with their name, or "".
func (r *Realm) doubtAbout(l *Login, u *User) (string, error) {
	bound, err := r.IdentityOf(u)
	switch {
	case err != nil:
		return "", err
	case bound.Subject != "":
		return "the admin is bound to another identity", nil
	case l.Proof == Refuted:
		return doubtUnverified, nil
	case l.Proof == Verified, len(u.Account.Groups) == 0:
		return "", nil
	}

	// Release 0.4.0 stored a string claim as its words.
	if strings.Join(u.Account.Groups, " ") == strings.Join(l.Groups, cmp.Or(l.GroupsDelimiter, " ")) {
		return "", nil
	}

	known, err := r.distinctiveGroups(u.Account.Groups)
	if slices.ContainsFunc(known, func(name string) bool { return slices.Contains(l.Groups, name) }) {
		return "", err
	}
	return "the groups differ from those of the admin's last login", err
}

// distinctiveGroups returns the groups that give a role, or all of them if none does.
func (r *Realm) distinctiveGroups(groups []string) (withRole []string, err error) {
	for _, name := range groups {
		switch err := r.checkGroupsHaveRole([]string{name}); {
		case err == nil:
			withRole = append(withRole, name)
		case !errors.Is(err, ErrNoRole):
			return nil, err
		}
	}
	if withRole == nil {
		return groups, nil
	}
	return withRole, nil
}

func (r *Realm) checkGroupsHaveRole(groups []string) error {
	roles, err := r.RolesOfGroups(groups)
	if err == nil && len(roles) == 0 {
		return ErrNoRole
	}
	return err
}
