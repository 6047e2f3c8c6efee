package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// CreateToken creates an admin token and returns its record and its secret, which cannot be retrieved
// later.
func (d *Directory) CreateToken(ctx context.Context, r TokenRequest) (record *Token, token string, err error) {
	if field, err := r.Check(d.now()); err != nil {
		return nil, "", fmt.Errorf("%s: %w", field, err)
	}

	record, token = d.newToken(&r)
	if err := GrantOf(ctx).checkCanManage(record.Principal().Rules); err != nil {
		return nil, "", err
	}

	err = d.update(ctx, "create admin token "+r.Name, func(tx store.WriteTx) error {
		if r.Workspace != "" {
			_, err := findWorkspace(tx, r.Workspace)
			record.Pending = errors.Is(err, ErrNoWorkspace) && !r.MustExist && r.Workspace != Any
			if err != nil && !record.Pending {
				return err
			}
		}
		return record.put(tx)
	})
	if err != nil {
		return nil, "", err
	}
	return record, token, nil
}

func (d *Directory) newToken(r *TokenRequest) (*Token, string) {
	token, prefix := generateToken()
	record := &Token{
		ID:        uuid.New().String(),
		Name:      r.Name,
		Role:      r.Role,
		Workspace: r.Workspace,
		Comment:   r.Comment,
		CreatedAt: d.now().Unix(),
		CreatedBy: r.CreatedBy,
		Prefix:    prefix,
		Hash:      tokenDigest(token),
	}
	if !r.ExpiresAt.IsZero() {
		record.ExpiresAt = r.ExpiresAt.Unix()
	}
	return record, token
}

func (t *Token) put(tx store.WriteTx) error { return putRecord(tx, KindTokens, t.ID, t.Name, t) }

// RevokeToken deletes an admin token by id, name or prefix.
func (d *Directory) RevokeToken(ctx context.Context, key string) error {
	record, err := d.Token(ctx, key)
	if err != nil {
		return err
	}
	if err := GrantOf(ctx).checkCanManage(record.Principal().Rules); err != nil {
		return err
	}
	err = d.update(ctx, "revoke admin token "+record.Name, func(tx store.WriteTx) error { return tx.DeleteLocal(KindTokens, record.ID) })
	if errors.Is(err, store.ErrNotFound) {
		return ErrNotFound
	}
	return err
}

// Token finds an admin token by id or prefix, and otherwise by name, or returns ErrNotFound.
func (d *Directory) Token(ctx context.Context, key string) (*Token, error) {
	tokens, err := d.Tokens(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(tokens, func(t *Token) bool { return t.ID == key || t.Prefix == key })
	if i < 0 {
		i = slices.IndexFunc(tokens, func(t *Token) bool { return t.Name == key })
	}
	if i < 0 {
		return nil, ErrNotFound
	}
	return tokens[i], nil
}

// IsAdminToken reports whether text has the form of an admin token.
func IsAdminToken(text string) bool { return tokenPrefix(text) != "" }

// HasToken reports whether the store has an admin token with this secret, expired or not.
func (d *Directory) HasToken(ctx context.Context, token string) (bool, error) {
	tokens, err := d.Tokens(ctx)
	digest := tokenDigest(token)
	return slices.ContainsFunc(tokens, func(t *Token) bool { return t.hasDigest(digest) }), err
}

// Tokens returns all admin tokens, sorted by name.
func (d *Directory) Tokens(ctx context.Context) (tokens []*Token, err error) {
	err = d.store.View(ctx, func(tx store.Tx) error {
		tokens, err = readAll[Token](tx, KindTokens, "")
		return err
	})
	slices.SortFunc(tokens, func(a, b *Token) int { return strings.Compare(a.Name, b.Name) })
	return tokens, err
}

// bootstrapUser is the super-admin that Kong creates from KONG_PASSWORD.
const bootstrapUser = "kong_admin"

// hasBootstrapUser reports whether kong_admin exists. Any super-admin with a password counts, because that may
// be kong_admin under another name, whose first password must not come back.
func (r *Realm) hasBootstrapUser() (bool, error) {
	users, err := r.Users()
	superAdmin := builtinRoles(r.workspace)[0].ID
	return slices.ContainsFunc(users, func(u *User) bool {
		hasPassword := u.Account != nil && u.Account.PasswordHash != ""
		return u.Name == bootstrapUser || (hasPassword && slices.Contains(u.Roles, superAdmin))
	}), err
}

// Bootstrap creates an admin token and passes it to save, unless the store already has a super-admin.
// If password is set, it also creates the user kong_admin. If several control planes start together,
// only one of them creates the token.
func (d *Directory) Bootstrap(ctx context.Context, password string, save func(name, token string) error) error {
	var has bool
	err := d.store.View(ctx, func(tx store.Tx) (err error) {
		has, err = d.hasAdmin(tx)
		return err
	})
	if has || err != nil {
		return err
	}

	return d.Update(ctx, DefaultWorkspace, "create the first admin token", func(r *Realm) error {
		if has, err := d.hasAdmin(r.tx); has || err != nil {
			return err
		}

		exists, err := r.hasBootstrapUser()
		if err != nil {
			return err
		}
		if password != "" && !exists {
			secret, err := NewUserToken(password)
			if err != nil {
				return fmt.Errorf("password: %w", err)
			}
			u := &User{Record: Record{ID: uuid.New().String(), Name: bootstrapUser}, Enabled: true, Roles: []string{builtinRoles(r.workspace)[0].ID}}
			if err := r.SaveUser(u, secret); err != nil {
				return fmt.Errorf("password: %w", err)
			}
		}

		record, token := d.newToken(&TokenRequest{Name: "first", Role: Admin, Comment: "created at startup", CreatedBy: "control plane"})
		for n := 2; ; n++ {
			if _, err := r.tx.Lookup(KindTokens+nameIndex, record.Name); err != nil {
				break
			}
			record.Name = fmt.Sprintf("first-%d", n)
		}

		if err := record.put(r.write); err != nil {
			return err
		}
		return save(record.Name, token)
	})
}
