package hub_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// heldServices returns a report of services held back since a revision.
func heldServices(revision uint64, ids ...string) *heldback.List {
	b := &heldback.List{Total: len(ids)}
	for _, id := range ids {
		b.Entities = append(b.Entities, heldback.Entity{
			Refusal:  heldback.Refusal{Kind: "services", ID: id, Message: "broken " + id},
			Revision: revision,
			Outcome:  "omitted",
		})
	}
	return b
}

// write commits an entity and notifies the hub.
func (b *busyStore) write(t *testing.T, kind, id, body string) store.Position {
	t.Helper()
	p, err := b.Store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put(kind, id, []byte(body), nil) })
	if err != nil {
		t.Fatal(err)
	}
	b.positions <- p
	synctest.Wait()
	return p
}

// applyNext makes a node receive and acknowledge its next update.
func applyNext(t *testing.T, s *hub.Session, held *heldback.List) {
	t.Helper()
	d, err := s.Next(t.Context(), nil)
	switch {
	case d.Step != nil:
		s.Applied(d.Step.To, 0, nil, held)
	case d.Snapshot != nil:
		s.Applied(d.Snapshot.To, 0, nil, held)
	default:
		t.Fatalf("the node is sent %+v, %v", d, err)
	}
}

// refusedWrites returns the indexes of the writes that count as rejected. It checks that Hub.Wait and
// Hub.Revision agree, and that neither blocks.
func refusedWrites(t *testing.T, h *plane, writes ...store.Position) (refused []int) {
	t.Helper()
	for i, p := range writes {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		r, err := h.Wait(ctx, p, mustParseWaitSpec(t, "all"))
		late := ctx.Err()
		cancel()
		revision, counts := h.Revision(p.Revision), h.RevisionCounts([]uint64{p.Revision})[0]
		if late != nil || r.Applied+len(r.Refused) != 1 || errors.Is(err, nodelist.ErrNotApplied) != (len(r.Reasons) > 0) ||
			len(revision.Refused) != len(r.Refused) || counts.Refused != len(r.Refused) || counts.Applied != r.Applied {
			t.Fatalf("write %d: wait %+v, %v, %v; revision %+v; counts %+v", i, r, err, late, revision, counts)
		}
		if len(r.Refused) > 0 {
			refused = append(refused, i)
		}
	}
	return refused
}

// A node applies three revisions in one update and holds back an entity. Only the write that caused
// this may count as rejected.
func TestHeldEntityFailsOnlyItsOwnWrite(t *testing.T) {
	type write struct{ kind, id, body string }
	dependency := uuid.New().String()
	other, bad := write{"services", "other", "{}"}, write{"services", "bad", "{}"}

	for _, c := range []struct {
		name     string
		writes   [2]write
		held     string
		unlisted int
		want     []int
	}{
		{name: "first", writes: [2]write{bad, other}, held: "bad", want: []int{0}},
		{name: "second", writes: [2]write{other, bad}, held: "bad", want: []int{1}},
		{name: "written twice", writes: [2]write{bad, {"services", "bad", `{"a":1}`}}, held: "bad", want: []int{0, 1}},
		{name: "dependency", writes: [2]write{other, {"ca_certificates", dependency, "{}"}}, held: "old", want: []int{1}},
		{name: "vault", writes: [2]write{{"vaults", "v", "{}"}, other}, held: "old", want: []int{0}},
		{name: "secret broke meanwhile", writes: [2]write{other, bad}, held: "old"},
		{name: "more than the report lists", writes: [2]write{other, bad}, held: "bad", unlisted: 5, want: []int{0, 1, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
				s := join(t, h, hub.Hello{Position: st.write(t, "services", "old", `{"ca":["`+dependency+`"],"key":"{vault://v/k}"}`)})
				var writes []store.Position
				for _, w := range append(c.writes[:], write{"services", "last", "{}"}) {
					writes = append(writes, st.write(t, w.kind, w.id, w.body))
				}
				time.Sleep(time.Second) // let the distribution round time out

				report := func() *heldback.List {
					b := heldServices(writes[2].Revision, c.held)
					b.Total += c.unlisted
					return b
				}
				applyNext(t, s, report())
				writes = append(writes, st.write(t, "services", "later", "{}"))
				applyNext(t, s, report())

				if diff := cmp.Diff(c.want, refusedWrites(t, h, writes...)); diff != "" {
					t.Errorf("refused writes: %s", diff)
				}
			})
		})
	}
}

func TestNewNodeHoldsBackOnlyTheOldWrite(t *testing.T) {
	for _, fromCache := range []bool{false, true} {
		withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
			good, bad, last := st.write(t, "services", "s", "{}"), st.write(t, "services", "s", `{"a":1}`), st.write(t, "services", "last", "{}")
			if held := heldServices(last.Revision, "s"); fromCache {
				join(t, h, hub.Hello{Position: last, HeldBack: held})
			} else {
				applyNext(t, join(t, h, hub.Hello{}), held)
			}
			if got := refusedWrites(t, h, good, bad, last); !slices.Equal(got, []int{1}) {
				t.Errorf("from the cache %v: refused writes %v, want [1]", fromCache, got)
			}
		})
	}
}

func TestHeldBackChangesWithoutRevision(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		p := st.write(t, "services", "s", "{}")
		s := join(t, h, hub.Hello{Position: p})
		shown := func() string {
			row := h.Nodes()[0].JSON()
			return fmt.Sprintln(row["state"], row["sync_status"], row["held_back_total"], row["reason"], len(h.Stats().EntityErrors))
		}
		s.Applied(p, 0, nil, heldServices(p.Revision, "s"))
		if got := shown(); got != "applied unknown 1 holds back services s: broken s 1\n" || refusedWrites(t, h, p) != nil {
			t.Errorf("after a secret broke: %s", got)
		}
		s.Applied(p, 0, nil, nil)
		s.Applied(store.Position{Revision: 99}, 0, nil, heldServices(1, "made up"))
		if got := shown(); got != "applied normal 0 <nil> 0\n" {
			t.Errorf("after the repair: %s", got)
		}
	})
}

func TestEntityErrorsAreBounded(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		p := st.write(t, "services", "s", "{}")
		for i := range 150 {
			held := heldServices(1, "common", fmt.Sprint(i))
			if i == 149 {
				held.Entities[1].Outcome = heldback.OutcomeBlocking
			}
			join(t, h, hub.Hello{Position: p, HeldBack: held})
		}
		if list := h.Stats().EntityErrors; len(list) != 100 || list[0].ID != "149" || list[1].ID != "common" || list[1].Nodes != 150 {
			t.Errorf("%d errors, first %+v", len(list), list[:2])
		}
	})
}

// Statuses reports an entity as rejected only if the rollout made the node hold it back. Such a
// rejection fails the rejected_config gate.
func TestRolloutIsBlamedOnlyForItsOwnEntities(t *testing.T) {
	for _, c := range []struct {
		name                 string
		before, entry, later []string
		unlisted             int
		want                 string
	}{
		{name: "held before", before: []string{"x"}},
		{name: "changed", before: []string{"x"}, entry: []string{"changed"}, want: "changed"},
		{name: "held before and changed", before: []string{"changed"}, want: "changed"},
		{name: "broken by the change", entry: []string{"x"}, want: "x"},
		{name: "unrelated write during the rollout", later: []string{"later"}},
		{name: "unlisted and older than the rollout", before: []string{"x"}, unlisted: 1},
		{name: "unlisted and perhaps the rollout's", later: []string{"later"}, unlisted: 1, want: "unlisted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSynctestHub(t, func(t *testing.T, _ *plane, st *busyStore) {
				first := st.write(t, "services", "x", "{}")
				overlay := &snapshot.Overlay{
					ID:     "r",
					Since:  first.Revision + 1,
					Bodies: map[snapshot.Key][]byte{{Kind: "services", ID: "changed"}: []byte("{}")},
					Nodes:  map[string]bool{"n": true},
				}

				source, err := snapshot.New(snapshot.Options{
					Store:   st,
					Encoder: &countingEncoder{},
					Kinds:   []string{"services"},
					Overlay: func(tx store.Tx) (*snapshot.Overlay, error) {
						if tx.Position().Revision < overlay.Since {
							return nil, nil
						}
						return overlay, nil
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				h := newPlane(t, hub.Options{Store: st.Store, Source: source})
				defer h.start(t)()

				report := func(lists ...[]string) *heldback.List {
					b := &heldback.List{}
					for i, ids := range lists {
						b.Entities = append(b.Entities, heldServices(first.Revision+uint64(i), ids...).Entities...)
					}
					if b.Total = len(b.Entities); b.Total == 0 {
						return nil
					}
					b.Total += c.unlisted
					return b
				}

				s, err := h.Connect(hub.Hello{NodeID: "n", Position: first, HeldBack: report(c.before)})
				if err != nil {
					t.Fatal(err)
				}
				st.write(t, "services", "start", "{}")
				applyNext(t, s, report(c.before, c.entry))
				st.write(t, "services", "later", "{}")
				applyNext(t, s, report(c.before, c.entry, c.later))

				status := h.Statuses()[0]
				var got []string
				for _, why := range status.Refusals {
					if why == heldback.UnlistedEntities.Refusal {
						why.ID = "unlisted"
					}
					got = append(got, why.ID)
				}
				if strings.Join(got, " ") != c.want || (status.RefusedAt != nil) != (c.want != "") || status.State != nodelist.Applied {
					t.Errorf("%s with refusals %v at %v, want %q", status.State, got, status.RefusedAt, c.want)
				}
			})
		})
	}
}
