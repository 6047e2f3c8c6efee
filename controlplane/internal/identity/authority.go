// Package identity says who a node is. It owns the cluster's authority, the join tokens,
// the short-lived certificates that nodes get with them and renew, and which nodes are
// revoked. It refuses to know the wire, where rpc asks it, and what nodes are sent.
//
// A node that joins shows a token and gets a certificate that names it and its epoch: how
// often it has joined. Revoking, forgetting and joining again make all certificates of
// earlier epochs worthless at once. A node of which nothing is kept, because a backup from
// before it joined was restored, is good as long as its certificate is: the authority has
// signed it. Tokens and nodes are kinds of the store that are not streamed; of a token
// there is only a hash.
//
// Only the control plane's clock counts, for what it has issued itself: a certificate
// lives from its issue for as long as the control plane says, and starts of validity
// and the authority's own expiry are not looked at.
package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/tlsutil"
)

// Kinds in the store; they are not streamed.
const (
	KindTokens = "join_tokens"
	KindNodes  = "cluster_nodes"
)

// Defaults of Options.
const (
	DefaultLife  = 24 * time.Hour
	DefaultGrace = 30 * 24 * time.Hour
)

// Options of an Authority. Dir and Store are required.
type Options struct {
	// Dir keeps the authority's certificate and key.
	Dir string
	// Store that records what is done; Quiet one that does not, for renewals. nil means
	// Store.
	Store, Quiet store.Store
	// Life of a node's certificate; 0 means DefaultLife.
	Life time.Duration
	// Grace is how long after its expiry a certificate is good for renewal; 0 means
	// DefaultGrace.
	Grace time.Duration
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger; nil logs nothing.
	Logger hclog.Logger
}

// Authority is a cluster's. It is safe for concurrent use.
type Authority struct {
	o    Options
	log  hclog.Logger
	ca   *ca
	made bool

	mu      sync.Mutex
	pruned  time.Time
	renewed map[string]time.Time
}

// New reads the CA from Dir, or generates it there. Use Pair to share it through the store.
func New(o Options) (*Authority, error) {
	if o.Dir == "" || o.Store == nil {
		return nil, errors.New("authority needs a folder and a store")
	}
	if o.Quiet == nil {
		o.Quiet = o.Store
	}
	o.Life = cmp.Or(o.Life, DefaultLife)
	o.Grace = cmp.Or(o.Grace, DefaultGrace)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	a := &Authority{o: o, log: o.Logger, renewed: map[string]time.Time{}}
	var err error
	if a.ca, a.made, err = openCA(o.Dir, o.Now()); err != nil {
		return nil, err
	}
	return a, nil
}

// Made tells whether New has made the authority.
func (a *Authority) Made() bool { return a.made }

// Pin is what nodes know the authority by.
func (a *Authority) Pin() tlsutil.Pin { return a.ca.pin }

// CreateToken makes a token and returns its secret, once.
func (a *Authority) CreateToken(ctx context.Context, r TokenRequest) (known *Token, secret string, err error) {
	if field, err := r.Check(); err != nil {
		return nil, "", fmt.Errorf("%s: %w", field, err)
	}
	now := a.o.Now()
	id, secret := generate()
	known = &Token{
		ID: id, Hash: digest(secret), Comment: r.Comment, CreatedAt: now.Unix(), CreatedBy: r.By,
		ExpiresAt: now.Add(cmp.Or(r.Life, defaultTokenLife)).Unix(), Uses: max(0, cmp.Or(r.Uses, 1)),
	}
	err = a.update(ctx, a.o.Store, "create join token "+id, func(tx store.WriteTx) error { return put(tx, KindTokens, id, known) })
	if err != nil {
		return nil, "", fmt.Errorf("create join token: %w", err)
	}
	return known, secret, nil
}

// RevokeToken ends a token. Nodes that have joined with it stay.
func (a *Authority) RevokeToken(ctx context.Context, id string) error {
	err := a.update(ctx, a.o.Store, "revoke join token "+id, func(tx store.WriteTx) error { return tx.DeleteLocal(KindTokens, id) })
	if errors.Is(err, store.ErrNotFound) {
		return ErrNotFound
	}
	if err != nil {
		return fmt.Errorf("revoke join token: %w", err)
	}
	return nil
}

// Token returns a token by its id, nil when there is none.
func (a *Authority) Token(id string) *Token {
	return read[Token](a, KindTokens, id)
}

// Tokens lists all tokens, the newest first.
func (a *Authority) Tokens() []*Token {
	out := readAll[Token](a, KindTokens)
	slices.SortFunc(out, func(x, y *Token) int { return cmp.Or(cmp.Compare(y.CreatedAt, x.CreatedAt), cmp.Compare(x.ID, y.ID)) })
	return out
}

// JoinLine is what a node is given to join with a new token.
func (a *Authority) JoinLine(known *Token, secret, address string) tlsutil.JoinLine {
	return tlsutil.JoinLine{TokenID: known.ID, Secret: secret, Pin: a.ca.pin, Address: address}
}
