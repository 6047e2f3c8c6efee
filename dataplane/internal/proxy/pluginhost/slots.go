package pluginhost

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

type slotKey struct {
	plugin string
	index  int
	// perConsumer is set for the configs of consumers and groups.
	perConsumer bool
}

// slotPair is a slot of a config, and its equivalent in the configs without a consumer or group.
type slotPair struct{ own, general int }

// Slot implements pdk.Env. The configs of a chain step share their slots. Those of consumers and groups have a
// second set, because dynamic ordering can run one of them after a general config.
func (e *Env) Slot() int {
	h := e.host
	h.mu.Lock()
	defer h.mu.Unlock()
	key := slotKey{plugin: entity.StepName(e.name, e.scope.LogOnly), index: len(e.slots)}
	pair := slotPair{general: h.slotLocked(key)}
	key.perConsumer = e.scope.ConsumerID != "" || e.scope.ConsumerGroupID != ""
	pair.own = h.slotLocked(key)
	e.slots = append(e.slots, pair)
	return pair.own
}

// LimitHeaderSlot implements counter.HeaderHost.
func (e *Env) LimitHeaderSlot() int {
	e.host.mu.Lock()
	defer e.host.mu.Unlock()
	return e.host.slotLocked(slotKey{}) // no plugin has an empty name
}

func (h *Host) slotLocked(key slotKey) int {
	slot, ok := h.slots[key]
	if !ok {
		slot = len(h.slots)
		h.slots[key] = slot
	}
	return slot
}

// SharesSlotsWith reports whether two configs have a slot in common.
func (e *Env) SharesSlotsWith(other *Env) bool {
	return len(e.slots) > 0 && len(other.slots) > 0 && e.slots[0].own == other.slots[0].own
}

// InheritSlots copies the general configs' state in x to the slots of this config.
func (e *Env) InheritSlots(x *pdk.Exchange) {
	for _, pair := range e.slots {
		state := *x.Slot(pair.general)
		*x.Slot(pair.own) = state
	}
}
