package lockout

import (
	"maps"
	"slices"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// doubt is a refusal that happens unless a consumer sends credentials that it owns, but did not need before.
type doubt struct {
	*finding

	// remedies has each set of kinds that avoids it, with the IDs of the consumer's credentials of each kind.
	remedies [][][]string
	// dropped has the consumer's credentials that the route stops accepting, by the name of their login.
	dropped map[string][]string
}

// verdict returns the refusal, or nil if the consumer has lately used all the kinds of one remedy, and no dropped credential.
// The record does not say which credential it sends to which route.
func (d *doubt) verdict(uses map[uuid.UUID]int64) *finding {
	isUnused := func(ids []string) bool { return !isAnyInUse(ids, uses) }
	if !slices.ContainsFunc(d.remedies, func(kinds [][]string) bool { return !slices.ContainsFunc(kinds, isUnused) }) {
		return d.finding
	}

	for _, login := range slices.Sorted(maps.Keys(d.dropped)) {
		if isAnyInUse(d.dropped[login], uses) {
			d.reason = "also uses its " + login + " credential, which the route no longer accepts"
			return d.finding
		}
	}
	return nil
}

// droppedLogins returns the logins at a stop whose kind of credentials a later stop does not accept.
func droppedLogins(from, to stop) []*guard {
	return slices.DeleteFunc(from.logins(), func(g *guard) bool {
		return slices.ContainsFunc(to.logins(), func(other *guard) bool { return other.credentials == g.credentials })
	})
}

// logins returns the logins with stored credentials that run at a stop.
func (s stop) logins() (list []*guard) {
	places := []*place{s.place}
	if s.kept == chain.KeepsAll {
		places = append(places, s.keeper)
	}

	for _, p := range places {
		for c := range p.bases {
			if c.Value.role == storedLogin && c.Value.condition == "" {
				list = append(list, c.Value)
			}
		}
	}
	return list
}

// unprovenLogins returns the logins at a stop whose credentials the recorded callers of an earlier stop may never have sent.
func unprovenLogins(from, to stop) (list []*guard) {
	earlier := from.logins()
	isAlike := func(a, b *guard) bool {
		return a.credentials == b.credentials && (a.anonymous == "") == (b.anonymous == "")
	}
	if slices.EqualFunc(earlier, to.logins(), isAlike) {
		return nil
	}

	for _, g := range to.logins() {
		isSameKind := func(other *guard) bool { return other.credentials == g.credentials }
		wasRequired := func(other *guard) bool { return isSameKind(other) && (other.anonymous == "" || len(earlier) == 1) }
		if !slices.ContainsFunc(earlier, wasRequired) && !slices.ContainsFunc(list, isSameKind) {
			list = append(list, g)
		}
	}
	return list
}

// doubtsOf returns those about a consumer that a journey admits if it sends all its credentials.
func (t *trial) doubtsOf(x *pdk.Exchange, j *journey, c client) (doubts []doubt) {
	for i := range j.legs {
		l := &j.legs[i]
		for n, to := range l.to {
			if d := t.doubtAt(x, j, c, counterpart(l.from, to), to, l.unproven[n]); d.finding != nil {
				d.isOfCatchAll = l.isOfCatchAll
				doubts = append(doubts, d)
			}
		}
	}
	return doubts
}

func (t *trial) doubtAt(x *pdk.Exchange, j *journey, c client, from, to stop, unproven []*guard) (d doubt) {
	var owned []*entity.Def
	var names []string
	for _, g := range unproven {
		if len(t.after.credentialsOf(g.credentials, c.consumer.ID)) > 0 {
			owned = append(owned, g.credentials)
			names = append(names, g.name)
		}
	}
	if len(owned) == 0 {
		return d
	}

	c.origin = from.place
	before := c.send(x, from)
	c.withheld = owned
	after := c.send(x, to)
	if before.isRefused() || !after.isRefused() {
		return d
	}

	d.finding = t.refused(j, c, before, after, to)
	d.isCertain = false
	d.cause = NoCredential
	d.plugin = names[0]
	d.reason = "is not known to use its " + strings.Join(names, " or ") + " credential"

	d.dropped = map[string][]string{}
	for _, g := range droppedLogins(from, to) {
		d.dropped[g.name] = t.before.credentialsOf(g.credentials, c.consumer.ID)
	}

	for subset := 1; subset < 1<<len(owned); subset++ {
		var sent [][]string
		c.withheld = nil
		for i, def := range owned {
			if subset&(1<<i) == 0 {
				c.withheld = append(c.withheld, def)
			} else {
				sent = append(sent, t.after.credentialsOf(def, c.consumer.ID))
			}
		}
		if v := c.send(x, to); !v.isRefused() {
			d.remedies = append(d.remedies, sent)
		}
	}
	return d
}
