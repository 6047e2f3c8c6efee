package lockout

import (
	"context"
	"slices"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// rotation is a caller whose verdict depends on the credentials that it uses: its consumer loses some, or needs others than before.
type rotation struct {
	usage.Caller

	// refusals has what happens to a client that sends a lost credential, by the credential's ID.
	refusals map[string]*finding
	// kept has the IDs of the consumer's other credentials that the route accepts.
	kept []string
	// otherwise applies if none of the lost ones is in use. If it is nil, doubts do.
	otherwise *finding
	doubts    []doubt
}

// awaitLastUses reports whether the verdict on a caller depends on which credentials it uses, and then postpones it.
func (t *trial) awaitLastUses(x *pdk.Exchange, j *journey, c client, caller usage.Caller, otherwise *finding) bool {
	losses := t.change.losses[c.consumer.ID]
	r := rotation{Caller: caller, otherwise: otherwise}
	if otherwise == nil {
		r.doubts = t.doubtsOf(x, j, c)
	}
	if len(losses) > 0 {
		r.refusals = map[string]*finding{}
	}

	for i := range losses {
		c.lost = &losses[i]
		c.sendsOnlyLost = true
		if !slices.ContainsFunc(j.legs, func(l leg) bool { return c.passesAny(x, l.from, true) }) {
			c.sendsOnlyLost = false // the route wants several credentials, or another one
		}

		f := t.follow(x, j, c)
		if f != nil && (f.cause == CredentialRemoved || f.cause == ConsumerDeleted || c.lost.heir != "") {
			f.isCertain = f.isCertain && !c.lost.isDeferred()
			r.refusals[c.lost.id] = f
		}
	}

	if len(r.refusals) > 0 {
		for _, p := range j.route.places {
			for _, g := range (stop{place: p}).logins() {
				r.kept = append(r.kept, t.before.credentialsOf(g.credentials, c.consumer.ID)...)
			}
		}
		r.kept = slices.DeleteFunc(r.kept, func(id string) bool { return r.refusals[id] != nil })
	}

	isPostponed := len(r.refusals)+len(r.doubts) > 0
	if isPostponed {
		t.rotations = append(t.rotations, r)
	}
	return isPostponed
}

const (
	// lately is how long a credential counts as in use.
	lately = usage.RecentDays * 24 * time.Hour
	// handover is how much later a consumer must have called without a credential, for that to be probably retired.
	handover = 24 * time.Hour
	// maxDoubted bounds the consumers whose last uses are read only to remove a doubt. The others stay in doubt.
	maxDoubted = 500
)

func (t *trial) judgeRotations(ctx context.Context) (err error) {
	var uses map[uuid.UUID]int64
	var usesOf uuid.UUID
	reads := 0
	for _, r := range t.rotations {
		if r.Consumer != usesOf {
			uses = nil
		}
		isWorthReading := len(r.refusals) > 0 || reads < maxDoubted
		if r.Consumer != usesOf && isWorthReading {
			usesOf = r.Consumer
			reads++
			uses, err = t.o.LastUses(ctx, r.Consumer)
			if err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}

		if f := r.decide(uses); f != nil {
			f.Caller = r.Caller
			t.findings.add(*f)
		}
	}
	return nil
}

// decide returns the refusal of the lost credential that was used last, if that was lately.
func (r *rotation) decide(uses map[uuid.UUID]int64) *finding {
	var latest *finding
	lastUse := time.Now().Add(-lately).Unix()
	for id, f := range r.refusals {
		if at := uses[parseID(id)]; at > lastUse {
			latest = f
			lastUse = at
		}
	}
	if latest == nil {
		return r.withoutLosses(uses)
	}

	if isAnyInUse(r.kept, uses) { // the record does not say which one it sends to this route
		latest.isCertain = false
	}
	if r.LastCall-lastUse > int64(handover.Seconds()) {
		latest.isCertain = false
		latest.reason += ", and was last used " + ago(lastUse, time.Now())
	}
	return latest
}

// withoutLosses returns the refusal of a caller that uses none of the lost credentials, or nil.
func (r *rotation) withoutLosses(uses map[uuid.UUID]int64) *finding {
	for _, d := range r.doubts {
		if f := d.verdict(uses); f != nil {
			return f
		}
	}
	return r.otherwise
}

func isAnyInUse(credentials []string, uses map[uuid.UUID]int64) bool {
	since := time.Now().Add(-lately).Unix()
	return slices.ContainsFunc(credentials, func(id string) bool { return uses[parseID(id)] > since })
}
