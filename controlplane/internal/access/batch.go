package access

import (
	"cmp"
	"slices"
)

// MayBatch reports whether the principal may send a batch although no rule explicitly allows /batch.
// Each operation of the batch is authorized separately, so any write permission is enough, unless a
// negative rule matches the request.
func (p *Principal) MayBatch(u Attributes) bool {
	workspace := u.Workspace
	u.Workspace = cmp.Or(workspace, DefaultWorkspace)
	writes := false
	for i := range p.Rules {
		r := &p.Rules[i]
		inWorkspace := workspace == "" || r.Workspace == Any || r.Workspace == workspace
		switch {
		case r.Negative && r.Endpoint != Any && r.matches(&u):
			return false
		case !r.Negative && inWorkspace:
			writes = writes || slices.ContainsFunc(r.Actions, func(a Action) bool { return a != Read })
		}
	}
	return writes
}
