package lockout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"sync"
	"uuid"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// maxListedPerCaller is how many memberships may be listed for each caller, instead of looking up that caller's own.
const maxListedPerCaller = 4

// roster has the stored memberships of one kind, such as acls, by the ID of their consumer.
// They have only their group, so that all members of a group share one value.
type roster map[uuid.UUID][]any

// rosters lists each kind of membership once if a large share of all consumers is judged, because a lookup in a large
// store costs much more than a step of a list. It is safe for concurrent use.
type rosters struct {
	ctx     context.Context //nolint:containedctx // pdk.View, whose calls read the rosters, takes none
	callers int

	mu     sync.Mutex
	byKind map[*entity.Def]roster
}

func newRosters(ctx context.Context, callers int) *rosters {
	return &rosters{ctx: ctx, callers: callers, byKind: map[*entity.Def]roster{}}
}

// of returns nil if lookups cost less.
func (r *rosters) of(tx store.Tx, def *entity.Def) (roster, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known, isKnown := r.byKind[def]; isKnown {
		return known, nil
	}

	count, err := tx.Count(def.Kind())
	if err != nil || count > maxListedPerCaller*r.callers {
		return nil, err
	}

	all, err := readRoster(r.ctx, tx, def, count)
	if err != nil {
		return nil, err
	}
	r.byKind[def] = all
	return all, nil
}

func readRoster(ctx context.Context, tx store.Tx, def *entity.Def, count int) (roster, error) {
	all := make(roster, count)
	byGroup := map[string][]any{}
	field := groupFieldOf(def)

	var failure error
	err := tx.List(def.Kind(), "", math.MaxInt, func(id string, body []byte) bool {
		group := gjson.GetBytes(body, field).Raw
		memberships, isKnown := byGroup[group]
		if !isKnown {
			memberships = []any{def.New()}
			if err := json.Unmarshal(fmt.Appendf(nil, "{%q:%s}", field, group), memberships[0]); err != nil {
				failure = fmt.Errorf("decode %s %s: %w", def.Kind(), id, err)
				return false
			}
			byGroup[group] = memberships
		}

		consumer := parseID(parentOf(body, fieldConsumer))
		if earlier := all[consumer]; earlier != nil {
			memberships = append(earlier, memberships[0]) // a shared list has no spare capacity, so this copies it
		}
		all[consumer] = memberships

		failure = ctx.Err()
		return failure == nil
	})
	return all, cmp.Or(err, failure)
}

// groupFieldOf returns "" for a kind that is no membership.
func groupFieldOf(def *entity.Def) string {
	if def == entity.GroupMembers {
		return fieldGroup
	}
	return def.Traits.GroupField
}

// rosterOf returns the roster that has the stored entities of a link, or nil.
func (s *snapshot) rosterOf(def *entity.Def, l link) roster {
	if s.rosters == nil || l.field != fieldConsumer || groupFieldOf(def) == "" {
		return nil
	}

	all, isKnown := s.ownRosters[def]
	if !isKnown {
		var err error
		all, err = s.rosters.of(s.tx, def)
		s.fail(err)
		s.ownRosters[def] = all
	}
	return all
}
