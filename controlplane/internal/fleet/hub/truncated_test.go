package hub_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// unchangedService is the scope of a repeated apply of one service.
type unchangedService string

func (unchangedService) Unchanged() bool              { return true }
func (s unchangedService) Includes(_, id string) bool { return id == string(s) }
func (unchangedService) Workspace() string            { return "" }

// unchangedWorkspace is the scope of a repeated apply of a workspace that has none of the listed entities.
type unchangedWorkspace string

func (unchangedWorkspace) Unchanged() bool           { return true }
func (unchangedWorkspace) Includes(_, _ string) bool { return false }
func (w unchangedWorkspace) Workspace() string       { return string(w) }

func TestUnlistedEntitiesAffectOnlyTheirWorkspaces(t *testing.T) {
	everywhere := []string{"", "a", "b"}
	tooMany := make([]string, heldback.MaxUnlistedWorkspaces)
	for i := range tooMany {
		tooMany[i] = fmt.Sprint(i)
	}

	for _, c := range []struct {
		name string
		// unlisted and named are what the node reports, and added the workspaces of unsupported entities.
		unlisted           int
		named, added, want []string
	}{
		{name: "complete list"},
		{name: "older node", unlisted: 5, want: everywhere},
		{name: "one team", unlisted: 5, named: []string{"a"}, want: []string{"a"}},
		{name: "default workspace", unlisted: 5, named: []string{"", "b"}, want: []string{"", "b"}},
		{name: "unsupported", added: []string{"b", "b"}, want: []string{"b"}},
		{name: "both", unlisted: 5, named: []string{"a"}, added: []string{"b"}, want: []string{"a", "b"}},
		{name: "unsupported on an older node", unlisted: 5, added: []string{"b"}, want: everywhere},
		{name: "too many", unlisted: 500, named: tooMany, added: []string{"x", "b"}, want: everywhere},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
				head := st.write(t, "services", "s", "{}")
				held := heldServices(head.Revision, "s")
				held.Total += c.unlisted
				held.UnlistedWorkspaces = c.named
				for _, workspace := range c.added {
					held.AddUnlisted(workspace)
				}
				join(t, h, hub.Hello{Position: head, HeldBack: held})

				for _, workspace := range everywhere {
					repeat := mustParseWaitSpec(t, "all")
					repeat.Scope = unchangedWorkspace(workspace)
					if _, err := h.Wait(t.Context(), head, repeat); (err != nil) != slices.Contains(c.want, workspace) {
						t.Errorf("a repeated apply in %q: got %v, want errors only in %q", workspace, err, c.want)
					}
				}

				if got, want := h.Acknowledged().Incomplete, slices.Contains(c.want, ""); got != want {
					t.Errorf("Incomplete = %t, want %t", got, want)
				}
			})
		})
	}
}

// Every second service is held back, and the node lists only the newest of them.
func TestNoVerdictRestsOnATruncatedList(t *testing.T) {
	const services = 8
	for limit := 1; limit <= services/2; limit++ {
		for _, completed := range []bool{false, true} {
			t.Run(fmt.Sprint(limit, " listed, completed later: ", completed), func(t *testing.T) {
				withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
					var writes []store.Position
					for i := range services {
						writes = append(writes, st.write(t, "services", fmt.Sprint(i), "{}"))
					}
					head := writes[services-1]

					report := func(limit int) *heldback.List {
						list := &heldback.List{Total: services / 2}
						for i := services - 2; len(list.Entities) < limit; i -= 2 {
							list.Entities = append(list.Entities, heldServices(writes[i].Revision, fmt.Sprint(i)).Entities...)
						}
						return list
					}

					s := join(t, h, hub.Hello{Position: head, HeldBack: report(limit)})
					if completed {
						s.Applied(head, 0, nil, report(services/2))
					}
					whole := completed || limit == services/2
					if got := h.Acknowledged().Incomplete; got == whole {
						t.Errorf("Incomplete = %t, want %t", got, !whole)
					}

					for i, p := range writes {
						isHeld := i%2 == 0
						repeat := mustParseWaitSpec(t, "all")
						repeat.Scope = unchangedService(fmt.Sprint(i))
						if _, err := h.Wait(t.Context(), head, repeat); (err != nil) != (isHeld || !whole) {
							t.Errorf("a repeated apply of service %d: got %v", i, err)
						}
						decided := whole || i > services-2*limit
						if _, err := h.Wait(t.Context(), p, mustParseWaitSpec(t, "all")); (err != nil) != (isHeld || !decided) {
							t.Errorf("the write of service %d: got %v", i, err)
						}
					}
				})
			})
		}
	}
}

func TestHarmlessEntitiesHideNoBlockingOne(t *testing.T) {
	held := heldServices(1, slices.Repeat([]string{"s"}, 100)...)
	held.Entities[99].Outcome = heldback.OutcomeBlocking
	if rows := held.Render(); len(rows) != 33 || rows[32]["outcome"] != heldback.OutcomeBlocking {
		t.Errorf("got %v, want 32 omitted entities and the blocking one", rows)
	}
}
