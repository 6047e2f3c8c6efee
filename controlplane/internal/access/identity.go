package access

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// kindIdentities holds an Identity under the id of its admin. It is not part of the Account, from which a
// control plane of an earlier release would drop it at the next write.
const kindIdentities = "admin_identities"

// ErrIdentityTaken means that an identity is bound to another admin.
var ErrIdentityTaken = errors.New("another admin has this issuer and subject")

// Identity names a person at an OpenID provider. Unlike an email address, it is unique and never
// reassigned (OpenID Connect Core, section 5.7).
type Identity struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

func (i Identity) indexKey() string { return tokenDigest(fmt.Sprintf("%q%q", i.Issuer, i.Subject)) }

// IdentityOf returns the identity that an admin is bound to, or the zero value.
func (r *Realm) IdentityOf(u *User) (Identity, error) {
	identity, err := getRecord[Identity](r.tx, kindIdentities, u.ID)
	if errors.Is(err, ErrNotFound) {
		return Identity{}, nil
	}
	if err != nil {
		return Identity{}, err
	}
	return *identity, nil
}

// Bind binds an admin to an identity. If the admin had another one, it calls Unbind first.
func (r *Realm) Bind(u *User, identity Identity) error {
	if err := r.checkCanManageUsers(u); err != nil {
		return err
	}

	switch holder, err := r.boundAdmin(identity); {
	case err == nil && holder.ID == u.ID:
		return nil
	case err == nil:
		return ErrIdentityTaken
	case !errors.Is(err, ErrNotFound):
		return err
	}

	previous, err := r.IdentityOf(u)
	if err == nil && previous.Subject != "" {
		err = r.Unbind(u)
	}
	if err != nil {
		return err
	}
	return putRecord(r.write, kindIdentities, u.ID, identity.indexKey(), identity)
}

// Unbind lets the next login bind an admin. The previous person loses their sessions, token and groups.
func (r *Realm) Unbind(u *User) error {
	u.Account.SessionStamp = rand.Text()
	u.Account.Groups = nil
	u.revokeToken()
	if err := r.SaveUser(u, nil); err != nil {
		return err
	}
	return r.deleteIdentity(u.ID)
}

// boundAdmin returns the admin who is bound to an identity, or ErrNotFound. It deletes the identity of an
// admin whom an earlier release has deleted.
func (r *Realm) boundAdmin(identity Identity) (*User, error) {
	id, err := r.tx.Lookup(kindIdentities+nameIndex, identity.indexKey())
	if errors.Is(err, store.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	u, err := findAdmin(r.tx, func(u *User) bool { return u.ID == id })
	if errors.Is(err, ErrNotFound) {
		if err := r.deleteIdentity(id); err != nil {
			return nil, err
		}
	}
	return u, err
}

func (r *Realm) deleteIdentity(adminID string) error {
	_, err := r.tx.Get(kindIdentities, adminID)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return r.write.DeleteLocal(kindIdentities, adminID)
}
