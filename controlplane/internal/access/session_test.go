package access_test

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk/websession"
)

func TestSessionsAndInvitationsExpire(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	st := openStore(t, filepath.Join(t.TempDir(), "db"))
	must(st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
		return tx.Put("workspaces", "w", []byte(`{"id":"w","name":"default"}`), nil)
	}))
	now := time.Unix(1e9, 0)
	d := access.NewDirectory(st, func() time.Time { return now })
	u := &access.User{Record: access.Record{ID: "u", Name: "ann"}, Enabled: true, Account: access.NewAccount()}
	var invitation string
	must(nil, d.Update(t.Context(), access.DefaultWorkspace, "invite", func(r *access.Realm) (err error) {
		invitation, err = r.Invite(u, time.Hour)
		return err
	}))
	must(d.Invited(t.Context(), invitation))
	now = now.Add(time.Hour)
	if _, err := d.Invited(t.Context(), invitation); !errors.Is(err, access.ErrNotFound) {
		t.Errorf("expired invitation: got %v, want ErrNotFound", err)
	}

	sessions := access.Sessions{Store: st, Timeouts: websession.Timeouts{Idling: 100, Absolute: 250}}
	for _, uses := range [][]int{{100}, {90, 180, 249, 250}} { // seconds after the login; only the last fails
		token, err := sessions.Start(t.Context(), u, now)
		must(nil, err)
		for i, seconds := range uses {
			_, err := sessions.Authenticate(t.Context(), token, now.Add(time.Duration(seconds)*time.Second))
			if errors.Is(err, access.ErrNoToken) != (i == len(uses)-1) {
				t.Errorf("uses %v: got %v after %d seconds", uses, err, seconds)
			}
		}
	}
}

func TestAttempts(t *testing.T) {
	for _, test := range []struct{ names, addresses, want int }{{1, 1, 5}, {1, 100, 20}, {100, 1, 50}} {
		var attempts access.Attempts
		start := time.Unix(1e9, 0)
		for _, now := range []time.Time{start, start.Add(access.AttemptWindow)} {
			got := 0
			for i := range 100 {
				if _, ok := attempts.Reserve(fmt.Sprint(i%test.names), netip.AddrFrom4([4]byte{3: byte(i % test.addresses)}), false, now); ok {
					got++
				}
			}
			if got != test.want {
				t.Errorf("%+v: %d attempts were allowed", test, got)
			}
		}
	}
}
