package firewall

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/types"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/firewall/internal/lazydfa"
)

// inspection runs the rules on one request. Coraza keeps some strings after a request, so it gets only copies.
type inspection struct {
	*plugin
	x       *pdk.Exchange
	program *program
	tx      transaction
	turn    turnHolder
	// path is the request's, normalized and decoded.
	path string
	// namespaces counts the declarations of each namespace in an XML body.
	namespaces map[string]int

	screen    screen
	budget    lazydfa.Budget
	isRemoved func(ruleID int) bool
	// hidden has the exclusions that hide a name of this request from all rules.
	hidden []*removal

	// gap is the first reason why a part of the request is not inspected, or nil.
	gap *gap
	// awaitsParsers is set from the start of phase 2 until the outcome of Coraza's parsers has been checked.
	awaitsParsers bool
	// kept is what reserveKept has counted.
	kept keptMemory
	// stopped is why a checkpoint has ended the inspection early, or nil.
	stopped error
}

// traversalRule is the rule of the Core Rule Set that judges the dot segments of a path.
const traversalRule = 930110

// gap is a reason why a part of a request cannot be inspected.
type gap struct {
	status int
	// label is the value of the reason label in uninspectedMetric.
	label  string
	reason string
}

func (p *plugin) newInspection(x *pdk.Exchange) *inspection {
	return &inspection{
		plugin: p,
		x:      x,
		path:   decodePath(x.Request.Path),
		turn:   turnHolder{turns: p.turns, x: x, maxWait: p.maxWait(), isTotal: p.passive, key: flowKey{client: clientOf(x)}},
	}
}

func (p *plugin) access(x *pdk.Exchange) error {
	if p.judgesAddress && !p.passive && x.Request.IsClientDisputed() { // the rules would see the proxy's address
		return x.RefuseDisputed("a rule with REMOTE_ADDR")
	}

	in := p.newInspection(x)
	defer in.close()

	err := in.open()
	if err == nil {
		err = in.run()
	}

	switch {
	case errors.Is(err, errBusy):
		return in.refuseBusy()
	case err != nil:
		return err
	}
	return in.decide()
}

// open waits for the compiled rules, and begins a transaction. A passive config does not wait long behind other rule sets.
func (in *inspection) open() error {
	if in.passive {
		in.rules.hurry()
		if err := in.turn.wait(in.rules.started); err != nil {
			return err
		}
	}

	waf, err := in.rules.waf()
	if err != nil {
		return fmt.Errorf("compile rules: %w", err)
	}

	tx, isUsable := waf.NewTransactionWithID(strings.Clone(in.x.ID)).(transaction)
	if !isUsable {
		return fmt.Errorf("begin a transaction: %s lacks a method of %s", linkedCoraza(), testedCoraza)
	}

	in.program, _ = in.rules.program() // it has compiled
	in.tx = tx
	in.tx.OperatorCache()[inspectionKey{}] = in
	if len(in.program.conditions) > 0 {
		in.isRemoved = watchRemovals(in.tx)
	}
	return nil
}

func (in *inspection) close() {
	in.turn.release()
	if in.tx != nil {
		delete(in.tx.OperatorCache(), inspectionKey{})
		_ = in.tx.Close() // only files can fail to close
	}
}

// run evaluates phase 1 on the URL and the headers, and phase 2 on the whole request.
func (in *inspection) run() error {
	if in.tx.IsRuleEngineOff() {
		return nil
	}
	if err := in.turn.take(); err != nil {
		return err
	}

	in.addRequest()
	in.configure()
	if isAmbiguous(in.path) && in.program.rules[traversalRule] == nil {
		in.reportGap(gap{http.StatusBadRequest, "malformed", "the path cannot be inspected: servers disagree on its dot segments"})
	}

	if !in.tx.IsInterrupted() {
		in.screen = screen{in: in}
		in.tx.ProcessRequestHeaders()
	}
	if in.isDecided() {
		return in.stopped
	}

	if in.hasBody() && in.tx.IsRequestBodyAccessible() {
		// A client that sends slowly must not hold a turn.
		in.turn.release()
		if err := in.addBody(); err != nil || in.tx.IsInterrupted() {
			return err
		}
		if err := in.turn.take(); err != nil {
			return err
		}
	}

	in.awaitsParsers = true
	in.screen = screen{in: in}
	if _, err := in.tx.ProcessRequestBody(); err != nil {
		return fmt.Errorf("inspect body: %w", err)
	}
	return in.stopped
}

// configure applies the fields that are not compiled. The Core Rule Set only sets the variables that are missing.
func (in *inspection) configure() {
	settings := in.tx.Variables().TX()
	settings.Add("blocking_paranoia_level", strconv.Itoa(in.ParanoiaLevel))
	settings.Add("inbound_anomaly_score_threshold", strconv.Itoa(in.AnomalyThreshold))

	v := in.tx.Variables()
	in.removeRules()
	in.hideNames(argumentVariables, v.ArgsGetNames())
	in.hideNames(headerVariables, v.RequestHeadersNames())
	in.hideNames(cookieVariables, v.RequestCookiesNames())
}

func (in *inspection) addRequest() {
	q := &in.x.Request
	tx := in.tx
	tx.ProcessConnection(q.Client.Addr().Unmap().String(), int(q.Client.Port()), q.Local.Addr().Unmap().String(), int(q.Local.Port()))
	tx.SetServerName(strings.Clone(pdk.HostName(q.Host)))

	in.addURL()

	if q.Host != "" {
		tx.AddRequestHeader("Host", strings.Clone(q.Host))
	}
	for _, f := range q.Header.Fields() {
		value := f.Value
		if strings.EqualFold(f.Name, "Content-Type") {
			value = quoteBoundary(value)
		}
		tx.AddRequestHeader(strings.Clone(f.Name), strings.Clone(value))
	}

	setVariable(tx.Variables().RequestBodyProcessor(), declaredFormat(q))
}

// isDecided reports whether phase 1 has refused or allowed the request.
func (in *inspection) isDecided() bool {
	if in.tx.IsInterrupted() || in.tx.IsRuleEngineOff() {
		return true
	}
	return slices.ContainsFunc(in.tx.MatchedRules(), func(m types.MatchedRule) bool {
		r := in.program.rules[m.Rule().ID()]
		return r != nil && r.allows && m.Disruptive()
	})
}

// checkpoint runs before each costly rule, and reports whether the inspection continues.
func (in *inspection) checkpoint() bool {
	if in.awaitsParsers {
		in.awaitsParsers = false
		in.checkParsers()
		in.hideNamespaces()
		in.inspectGraphQL()
		in.hideInertValues()
		in.hideNames(argumentVariables, in.tx.Variables().ArgsPostNames())
	}

	if in.turn.isOver() {
		in.stopped = in.reserveKept()
	}
	if in.stopped == nil {
		in.stopped = in.turn.yield()
	}
	return in.stopped == nil
}

// reportGap refuses the request because a part of it cannot be inspected, unless the operator has chosen otherwise.
func (in *inspection) reportGap(g gap) {
	if in.gap != nil {
		return
	}

	in.gap = &g
	in.counts.addGap(g.label)
	if in.PassUninspected {
		in.x.Note("not inspected in full: ", g.reason)
		return
	}
	in.tx.Interrupt(&types.Interruption{Status: g.status, Action: "deny"}) // it has no effect unless the engine is on
}

func (in *inspection) refuseBusy() error {
	in.counts.addGap("busy")
	if in.passive {
		in.x.Note("not inspected: ", errBusy.Error())
		return nil
	}

	in.x.Response.Header.Set("Retry-After", "1")
	return in.x.WithReason(errBusy.Error()).Fail(http.StatusServiceUnavailable, http.StatusText(http.StatusServiceUnavailable))
}

// decide records the matches, and responds to a request that is refused. The client learns nothing about the rules.
func (in *inspection) decide() error {
	summary := in.recordMatches()
	verdict := in.tx.Interruption()

	switch {
	case verdict == nil && in.tx.IsDetectionOnlyInterrupted():
		if in.gap != nil {
			summary = cmp.Or(summary, in.gap.reason)
		}
		in.log.Warn("the rules would refuse a request, but only detect", "request_id", strings.Clone(in.x.ID), "reason", summary)
		in.x.Note("only detected: ", summary)
		return nil
	case verdict == nil:
		if summary != "" {
			in.x.Note("passed, although ", summary)
		}
		return nil
	case verdict.RuleID == 0 && in.gap != nil:
		return in.x.WithReason(in.gap.reason).Fail(verdict.Status, http.StatusText(verdict.Status))
	case verdict.Action == "redirect":
		in.x.Response.Header.Set("Location", verdict.Data)
		return in.x.WithReason(summary).ExitBody(verdict.Status, "", nil)
	}

	status := cmp.Or(verdict.Status, http.StatusForbidden)
	return in.x.WithReason(summary).Fail(status, http.StatusText(status))
}
