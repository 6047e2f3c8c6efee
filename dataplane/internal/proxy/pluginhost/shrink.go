package pluginhost

// shrinkable is a plugin's shared cache that can be shrunk under memory pressure.
type shrinkable interface{ ShrinkCache(divisor int64) }

// ShrinkCaches divides the size limit of every plugin cache by divisor. A divisor of 1 restores the
// limits.
func (h *Host) ShrinkCaches(divisor int64) {
	h.underPressure.Store(divisor > 1)
	h.tokenPool.Shrink(divisor)
	for _, s := range statesOf[shrinkable](h) {
		s.state.ShrinkCache(divisor)
	}
}
