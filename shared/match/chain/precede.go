package chain

import (
	"cmp"
	"slices"
)

// MayPrecede reports whether a config may decide or respond before another one, for a caller whom both apply to.
// It is false unless the chain has both.
func (c *Chain[T]) MayPrecede(a, b *Config[T]) bool {
	i := slices.IndexFunc(c.Steps, func(s Step[T]) bool { return s.mayRun(a) })
	j := slices.IndexFunc(c.Steps, func(s Step[T]) bool {
		lacksConsumer := s.Visit == EarlyVisit && s.Base != b
		lacksTrigger := s.Visit == StageVisit && b.Stage != Refusal
		return s.mayRun(b) && !lacksConsumer && !lacksTrigger
	})
	if i < 0 || j < 0 {
		return false
	}

	turn := func(s *Step[T], own, other *Config[T]) Stage {
		takesRequest := own.Plugin.Traits.RedirectsClient || own.Plugin.CallsRoutes
		if takesRequest && !other.Stage.Responds() && !RunsBeforeResponse(other.Plugin, own.Plugin) {
			return 0 // other is skipped from this step on
		}
		return s.Turn(own.Stage)
	}
	return cmp.Or(cmp.Compare(turn(&c.Steps[i], a, b), turn(&c.Steps[j], b, a)), cmp.Compare(i, j)) < 0
}

func (s *Step[T]) mayRun(c *Config[T]) bool {
	return (s.Base == c || slices.Contains(s.Overrides, c)) && s.Runs(c.Stage)
}
