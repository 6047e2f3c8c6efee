package pluginhost

// shrinkable is a plugin's shared cache that can be shrunk under memory pressure.
type shrinkable interface{ ShrinkCache(divisor int64) }

// ShrinkCaches divides the size limit of every plugin cache by divisor. A divisor of 1 restores the
// limits.
func (h *Host) ShrinkCaches(divisor int64) {
	h.tokenPool.Shrink(divisor)

	var caches []shrinkable
	h.mu.Lock()
	for _, n := range h.nodes {
		for _, s := range n.shared {
			if c, ok := s.state.(shrinkable); ok {
				caches = append(caches, c)
			}
		}
	}
	h.mu.Unlock()
	for _, c := range caches {
		c.ShrinkCache(divisor)
	}
}
