package routing

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Verdicts lets the guards of several routes decide on one request. The logins of each route read the client's own headers,
// and a config that the routes share runs once per caller. It keeps its memory across Reset.
type Verdicts struct {
	// isOpen is set from Open until Reset, isRewound from Rewind until Rejoin, and isBegun from Begin until End.
	isOpen, isRewound, isBegun bool
	// sent are the client's headers. aside are those that other routes' plugins had made of them at Rewind.
	sent, aside headers.Snapshot
	list        []verdict
}

// verdict is the effect of a config's access phase.
type verdict struct {
	outcome

	before, after headers.Snapshot
}

// outcome is the part of a verdict that has no memory to reuse.
type outcome struct {
	config *plan.Instance
	route  *entity.Route
	form   Form
	// found and left are the caller before and after the phase.
	found, left pdk.Caller
}

// nobody is the caller of a request that no plugin has authenticated.
var nobody pdk.Caller

// Reset prepares v for the next request.
func (v *Verdicts) Reset() {
	if !v.isOpen {
		return
	}
	v.isOpen = false
	v.isRewound = false
	v.isBegun = false
	v.sent.Reset()
	v.aside.Reset()
	for i := range v.list {
		d := &v.list[i]
		d.before.Reset()
		d.after.Reset()
		d.outcome = outcome{}
	}
	v.list = v.list[:0]
}

// Open precedes the access phase of a request that may have readings.
func (v *Verdicts) Open(x *pdk.Exchange) {
	v.isOpen = true
	v.sent.Take(x)
}

// IsOpen reports whether Open was called.
func (v *Verdicts) IsOpen() bool { return v.isOpen }

// Rewind prepares the request for the logins of another route, which Rejoin must follow. They start without a caller,
// because one with an anonymous consumer admits whoever has already logged in.
func (v *Verdicts) Rewind(x *pdk.Exchange) {
	v.isRewound = true
	v.aside.Take(x)
	v.sent.Restore(x)
	x.SetCaller(&nobody)
	x.MarkCallerUnknown() // a cache does not know what the other routes' guards have decided by
}

// IsRewound reports whether Rejoin is due.
func (v *Verdicts) IsRewound() bool { return v.isRewound }

// Rejoin brings back what the other routes' plugins did to the headers, unless these logins have changed the same ones.
// So a credential stays hidden, and a forged header stays removed.
func (v *Verdicts) Rejoin(x *pdk.Exchange) {
	if !v.isRewound {
		return
	}
	v.isRewound = false

	var current headers.Snapshot
	current.Take(x)
	v.aside.Restore(x)
	headers.Merge(x, &v.sent, &current)
}

// Begin returns the access phase to run for a config: access, or one that repeats the effect of an earlier run. End must follow it.
//
// Begin and End are not inlined, to keep the stacks of idle connections small.
//
//go:noinline
func (v *Verdicts) Begin(x *pdk.Exchange, config *plan.Instance, access func(*pdk.Exchange) error) func(*pdk.Exchange) error {
	for i := range v.list {
		if d := &v.list[i]; d.answers(x, config) && d.fitsCaller(x) {
			access = d.repeat
			break
		}
	}

	v.list = slices.Grow(v.list, 1)[:len(v.list)+1]
	d := &v.list[len(v.list)-1]
	d.config = config
	d.route = x.Route
	d.form = Form{x.Request.Method, x.Request.Path}
	d.found = x.Caller()
	d.before.Take(x)
	v.isBegun = true
	return access
}

// IsBegun reports whether End is due.
func (v *Verdicts) IsBegun() bool { return v.isBegun }

// End follows the access phase of the config that Begin got.
//
//go:noinline
func (v *Verdicts) End(x *pdk.Exchange) {
	d := &v.list[len(v.list)-1]
	d.left = x.Caller()
	d.after.Take(x)
	v.isBegun = false
}

// Predict stands for Begin and End in a request that runs no plugins, and so has one caller. It reports whether the config would run.
func (v *Verdicts) Predict(x *pdk.Exchange, config *plan.Instance) (runs bool) {
	runs = !slices.ContainsFunc(v.list, func(d verdict) bool { return d.answers(x, config) })
	v.list = append(v.list, verdict{outcome: outcome{config: config, route: x.Route, form: Form{x.Request.Method, x.Request.Path}}})
	return runs
}

// answers reports whether the verdict is that of a config for another route, and holds for the request as it now reads, whoever the caller is.
//
// A config such as forward-auth decides by the method and the path, so its verdict holds only for another case. Otherwise
// a client could choose what the server is asked, as with "DELETE /report?_method=GET".
func (d *verdict) answers(x *pdk.Exchange, config *plan.Instance) bool {
	if d.config != config || d.route == x.Route {
		return false
	}
	if login := config.Phases.Login; login != nil {
		return login.Covers == nil || login.Covers(x, d.left.Credential)
	}
	return config.IsLimiter() || (d.form.Method == x.Request.Method && strings.EqualFold(d.form.Path, x.Request.Path))
}

// fitsCaller reports whether the verdict holds for the request's caller. A login that named the caller itself, and did not
// yield to another, needs no earlier caller.
func (d *verdict) fitsCaller(x *pdk.Exchange) bool {
	if x.IsCaller(&d.found) {
		return true
	}
	_, identifies := d.addedCaller(x)
	return identifies && x.IsCaller(&nobody)
}

// addedCaller is what pdk.Exchange.CallerSince returned after the phase.
func (d *verdict) addedCaller(x *pdk.Exchange) (added pdk.Caller, identifies bool) {
	current := x.Caller()
	defer x.SetCaller(&current)
	x.SetCaller(&d.left)
	return x.CallerSince(&d.found)
}

func (d *verdict) repeat(x *pdk.Exchange) error {
	x.Note("not run again: it has admitted this request for another route")
	if x.IsCaller(&d.found) {
		x.SetCaller(&d.left)
	} else {
		added, _ := d.addedCaller(x)
		x.AdoptCaller(&added)
	}
	x.MarkCallerUnknown()
	headers.Merge(x, &d.before, &d.after)
	return nil
}
