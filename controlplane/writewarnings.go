package controlplane

import "github.com/sluice-gateway/sluice/controlplane/internal/state"

// writeWarnings returns why a write would do more or less than its diff shows.
func (c *ControlPlane) writeWarnings() []string {
	warnings := state.StartupFileOf(c.s).WriteWarnings()
	if c.hub.StoreLost() {
		warnings = append(warnings, "data planes serve another store's configuration, and drop whatever a whole configuration lacks; see `sluice nodes`")
	}
	if c.lostWrites.HoldsNodes() {
		warnings = append(warnings, "data planes are held because the store has lost writes; this change reaches them after `sluice nodes release`")
	}
	return warnings
}
