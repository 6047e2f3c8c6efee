package graph

// Wait describes a plugin that a unit's output lacks. The zero value means that it lacks none.
type Wait struct {
	// Plugin names it in messages.
	Plugin string
	// Global is set if the plugin would apply to the routes of all units.
	Global bool
	// Unlimited is set if the wait does not time out.
	Unlimited bool
}

// AllowWaits makes View.Await succeed. The caller must then keep an Output with a Wait from serving
// anything that was not served before.
func (g *Graph) AllowWaits() { g.allowsWaits = true }

// Await reports whether the unit may continue without a plugin. Otherwise it must deny requests.
func (v *View) Await(w Wait) bool {
	v.lacksPlugin = true
	if !v.graph.allowsWaits || v.unit.waitEnded {
		return false
	}
	v.output.Wait = w
	return true
}

// EndWait reruns a unit. Its calls of View.Await fail until it has run without one.
func (g *Graph) EndWait(u *Unit) {
	u.waitEnded = true
	g.markDirty(u)
}
