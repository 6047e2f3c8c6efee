package crashloop

import "github.com/sluice-gateway/sluice/dataplane/internal/config"

// RecordRevocation records that the configuration at p revoked access. The record is overwritten in place, so
// this works even on a full disk, when the configuration cache cannot be updated.
func (g *Guard) RecordRevocation(p config.Position) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.record.Floor = positionFromConfig(p)
	g.writeRecord()
}

// Floor returns the last position passed to Revoked by this or an earlier process, or zero.
func (g *Guard) Floor() config.Position {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.record.Floor == nil {
		return config.Position{}
	}
	return g.record.Floor.toConfig()
}
