package catalog

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// writeHooks holds what one kind adds to a write of one entity; see entityWrite.run. No hook is nil.
type writeHooks struct {
	// checkName rejects a name or a rename.
	checkName writeStep
	// checkInput applies the rules that depend on which fields the client sent.
	checkInput writeStep
	// writeDependents updates the records that derive from the entity, which is now stored.
	writeDependents writeStep
}

// hooksFor returns the hooks of a kind.
func hooksFor(name string) writeHooks {
	skip := func(*entityWrite) error { return nil }
	h := writeHooks{checkName: skip, checkInput: skip, writeDependents: skip}
	switch name {
	case model.Certificates:
		h.checkInput = (*entityWrite).checkSNIs
		h.writeDependents = (*entityWrite).writeSNIs
	case entity.KindCustomPlugins:
		h.writeDependents = (*entityWrite).refitConfigs
	case model.Partials:
		h.writeDependents = (*entityWrite).refreshLinkedPlugins
	case model.Plugins:
		h.checkInput = (*entityWrite).checkProtocols
	case model.Workspaces:
		h.checkName = (*entityWrite).checkWorkspaceName
		h.writeDependents = (*entityWrite).publishWorkspaceName
	}
	return h
}

// checkProtocols rejects a plugin that shares no protocol with its routes. As in Kong, it does so only if the
// input sets the protocols, or updates the route or service.
func (w *entityWrite) checkProtocols() error {
	moved := w.op == schema.Update && (w.in["route"] != nil || w.in["service"] != nil)
	affected := moved || w.in[model.FieldProtocols] != nil
	if w.c.kinds.ByName[model.Routes] == nil || !affected {
		return nil
	}
	return conflict.CheckProtocols(w.c.view, w.tx, w.out)
}
