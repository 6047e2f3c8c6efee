package chain

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// entryPriority is that of cors, the last plugin of the stage Entry.
	entryPriority = 2000
	// AccessControlPriority is that of acl. By Kong's convention, custom logins and access lists have at least that.
	AccessControlPriority = 950
)

// applyStages gives each step its stage, and sorts the chain by those. Only guards change their place, and only to run earlier.
func (c *Chain[T]) applyStages() {
	c.assignStagesByPosition()

	var visits []Step[T]
	for i := range c.Steps {
		s := &c.Steps[i]
		switch {
		case c.isAddressRule(s):
			s.Stage = min(s.Stage, trait.Address)
		case s.Plugin.Traits.ChecksSignature && s.Visit == MainVisit && c.mayMove(s):
			s.Stage = min(s.Stage, trait.LastCheck)
		case s.Plugin.Traits.EndsRequests && s.Visit != EarlyVisit:
			visits = c.moveTermination(i)
		}
	}

	c.Steps = append(c.Steps, visits...)
	slices.SortStableFunc(c.Steps, func(a, b Step[T]) int { return cmp.Compare(a.Stage, b.Stage) })
}

// assignStagesByPosition cuts the chain into the stages that no config declares.
func (c *Chain[T]) assignStagesByPosition() {
	firstGuard := slices.IndexFunc(c.Steps, func(s Step[T]) bool { return s.Authenticates() || c.isAddressRule(&s) })
	entryEnd := max(firstGuard, c.indexAfter(func(s *Step[T]) bool { return s.Plugin.Priority >= entryPriority }))
	entryEnd = max(entryEnd, c.indexAfter(func(s *Step[T]) bool { return s.isOrderedFirst() && s.Visit != LateVisit }))
	loginEnd := c.indexAfter(func(s *Step[T]) bool { return s.Authenticates() || s.Plugin.Priority >= AccessControlPriority })

	stage := trait.Entry
	for i := range c.Steps {
		s := &c.Steps[i]
		switch {
		case i < entryEnd:
		case i < loginEnd:
			stage = trait.Login
		case s.acts():
			stage = trait.Call
		default:
			stage = max(stage, trait.Policy)
		}
		s.Stage = stage
	}
}

// indexAfter returns the position after the last step of a kind, or 0.
func (c *Chain[T]) indexAfter(isOfKind func(*Step[T]) bool) int {
	for i := range slices.Backward(c.Steps) {
		if isOfKind(&c.Steps[i]) {
			return i + 1
		}
	}
	return 0
}

// isAddressRule reports whether the step decides without knowing the consumer, and may precede the logins.
func (c *Chain[T]) isAddressRule(s *Step[T]) bool {
	return s.Base != nil && s.Base.Stage == trait.Address && len(s.Overrides) == 0 && c.mayMove(s)
}

// acts reports whether the step may call a server or respond before the phase Serve.
func (s *Step[T]) acts() bool {
	respondsAtOnce := s.ServesAtOnce && s.Base != nil && !s.Base.Plugin.Traits.EndsRequests && s.Base.Stage.Responds()
	return respondsAtOnce || s.Plugin.Traits.CallsServer
}

// mayServeOrSpare reports whether a step is a custom plugin behind the logins, which a termination for all must not
// overtake. It may respond to some requests, or identify a consumer whose own config spares it.
func mayServeOrSpare[T any](s Step[T]) bool {
	p := s.Plugin
	return s.Stage > Refusal && !p.Traits.AreDeclared() && p.Role != pdk.RoleOptional && !p.OnlyRefuses
}

// moveTermination moves up the step of a termination. If its stage depends on the caller or the request, the step
// stays, and moveTermination returns further ones for the earlier stages.
func (c *Chain[T]) moveTermination(i int) (visits []Step[T]) {
	s := &c.Steps[i]
	earlier := c.Steps[:i]
	movesBase := s.Base != nil && s.Base.Stage == Refusal && c.mayMove(s) && !slices.ContainsFunc(earlier, mayServeOrSpare)
	if movesBase && len(s.Overrides) == 0 {
		s.Stage = min(s.Stage, Refusal)
		return nil
	}

	// addVisit adds a step, unless that has nothing to run.
	addVisit := func(position Position, runsBase bool) {
		visit := *s
		visit.Position = position
		if !runsBase || s.Visit == LateVisit {
			visit.Base = nil
		}
		if position.Stage < s.Stage && (visit.Base != nil || len(visit.Overrides) > 0) {
			visits = append(visits, visit)
		}
	}

	addVisit(Position{Stage: Refusal, Visit: StageVisit}, movesBase)

	// The termination keeps its own step too, because a later plugin may set its trigger.
	isOrderedAfterCall := slices.ContainsFunc(earlier, func(other Step[T]) bool { return other.Stage == trait.Call && other.isOrderedBefore(s) })
	checksBase := s.Base != nil && s.Base.Stage <= Exception && !isOrderedAfterCall
	addVisit(Position{Stage: trait.LastCheck, Visit: StageVisit, ServesAtOnce: true}, checksBase)
	return visits
}
