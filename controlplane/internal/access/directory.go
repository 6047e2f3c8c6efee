package access

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Kinds in the store. They are not streamed to data planes.
const (
	KindTokens = "admin_tokens"
	KindUsers  = "rbac_users"
	KindRoles  = "rbac_roles"
	KindGroups = "rbac_groups"
)

// Directory holds the admin tokens, users and roles of a store. It is safe for concurrent use.
type Directory struct {
	store    store.Store
	now      func() time.Time
	verifier tokenVerifier
}

// NewDirectory returns the directory of a store. If now is nil, it uses time.Now.
func NewDirectory(st store.Store, now func() time.Time) *Directory {
	if now == nil {
		now = time.Now
	}
	return &Directory{store: st, now: now}
}

// Authenticate returns the owner of an admin token or a user token. Its errors are ErrNoToken,
// ErrUnknown, ErrExpired and ErrDisabled (the last two with the owner), and those of the store.
func (d *Directory) Authenticate(ctx context.Context, token string) (*Principal, error) {
	return d.authenticate(func(fn func(store.Tx) error) error { return d.store.View(ctx, fn) }, token)
}

// AuthenticateCached is like Authenticate but reads the cached copy of the store. It is used while the
// database is down.
func (d *Directory) AuthenticateCached(token string) (*Principal, error) {
	return d.authenticate(d.store.ViewCached, token)
}

func (d *Directory) authenticate(view func(func(store.Tx) error) error, token string) (*Principal, error) {
	switch {
	case token == "":
		return nil, ErrNoToken
	case len(token) > maxTokenLength:
		return nil, ErrUnknown
	}

	var tokens []*Token
	users := map[*User]*Principal{}
	err := view(func(tx store.Tx) (err error) {
		if prefix := tokenPrefix(token); prefix != "" {
			if tokens, err = readAll[Token](tx, KindTokens, prefix); err != nil {
				return err
			}
		}
		candidates, err := scanIndex[User](tx, KindUsers, bucketIndex, tokenDigestBucket(token))
		for _, u := range candidates {
			if users[u], err = u.principal(tx); err != nil {
				return err
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("authenticate: %w", err)
	}

	for _, t := range tokens {
		if !t.hasDigest(tokenDigest(token)) {
			continue
		}
		if t.Expired(d.now()) {
			return t.Principal(), ErrExpired
		}
		return t.Principal(), nil
	}

	for u, p := range users {
		if !d.verifier.verify(u.TokenHash, token) {
			continue
		}
		if !u.Enabled || !u.mayUseToken() {
			return p, ErrDisabled
		}
		return p, nil
	}
	return nil, ErrUnknown
}

// update runs fn in a transaction. While RBAC is enforced, it rejects a change that removes the last
// super-admin.
func (d *Directory) update(ctx context.Context, summary string, fn func(store.WriteTx) error) error {
	_, err := d.store.Update(ctx, store.Info{Summary: summary}, func(tx store.WriteTx) error {
		had, err := d.hasAdmin(tx)
		if err != nil {
			return err
		}
		if err := fn(tx); err != nil {
			return err
		}
		if !had || GrantOf(ctx) == nil {
			return nil
		}
		if has, err := d.hasAdmin(tx); has || err != nil {
			return err
		}
		return ErrLastAdmin
	})
	return err
}

func (d *Directory) hasAdmin(tx store.Tx) (bool, error) {
	tokens, err := readAll[Token](tx, KindTokens, "")
	if err != nil {
		return false, err
	}

	for _, t := range tokens {
		if !t.Expired(d.now()) && t.Principal().isSuperAdmin() {
			return true, nil
		}
	}

	users, err := readAll[User](tx, KindUsers, "")
	for _, u := range users {
		// A login does not count, because it depends on a setting and perhaps on a provider.
		if !u.Enabled || u.TokenHash == "" || !u.mayUseToken() {
			continue
		}
		if p, err := u.principal(tx); err != nil || p.isSuperAdmin() {
			return err == nil, err
		}
	}
	return false, err
}

// checkCanManage prevents privilege escalation: a caller manages only permissions that it holds.
func (g *Grant) checkCanManage(rules []Rule) error {
	if g != nil && !g.Principal.holdsPermissions(rules) {
		return ErrEscalation
	}
	return nil
}

func getRecord[T any](tx store.Tx, kind, id string) (*T, error) {
	body, err := tx.Get(kind, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, ErrNotFound
	}
	v := new(T)
	if err == nil {
		err = json.Unmarshal(body, v)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s %s: %w", kind, id, err)
	}
	return v, nil
}

// readAll decodes the records of a kind whose JSON contains the given substring.
func readAll[T any](tx store.Tx, kind, containing string) (out []*T, err error) {
	var failed error
	err = tx.List(kind, "", math.MaxInt, func(_ string, body []byte) bool {
		if bytes.Contains(body, []byte(containing)) {
			v := new(T)
			out = append(out, v)
			failed = json.Unmarshal(body, v)
		}
		return failed == nil
	})
	if err = errors.Join(err, failed); err != nil {
		return nil, fmt.Errorf("read %s: %w", kind, err)
	}
	return out, nil
}

// scanIndex decodes all records of a kind that a non-unique index lists under key.
func scanIndex[T any](tx store.Tx, kind, index, key string) ([]*T, error) {
	var ids []string
	err := tx.Scan(kind+index, key, "", math.MaxInt, func(id string) bool {
		ids = append(ids, id)
		return true
	})
	if err != nil {
		return nil, err
	}
	out := make([]*T, len(ids))
	for i, id := range ids {
		if out[i], err = getRecord[T](tx, kind, id); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Index name suffixes. The full name of an index is the kind followed by the suffix.
const (
	nameIndex      = ".name"
	workspaceIndex = ".ws_id"
	bucketIndex    = ".bucket"
	loginIndex     = ".login"
)

// putRecord stores a record under a unique name.
func putRecord(tx store.WriteTx, kind, id, name string, v any, indexes ...store.Index) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s: %w", kind, err)
	}
	err = tx.PutLocal(kind, id, body, append(indexes, store.Index{Name: kind + nameIndex, Key: name, Exclusive: true}))
	if errors.Is(err, store.ErrConflict) {
		return ErrNameTaken
	}
	return err
}
