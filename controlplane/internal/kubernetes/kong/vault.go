package kong

import (
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var vaultsByPrefix = graph.NewIndex(kinds.KongVault, func(o *kinds.Vault) []string { return []string{o.Spec.Prefix} })

func translateVault(v *graph.View, object *kinds.Vault) {
	if !inClass(v, object) {
		return
	}
	WarnUnread(v, kinds.KongVault.Ref(object), object.Annotations)
	err := addVault(v, object)
	report(v, kinds.KongVault, object, err, func(o *kinds.Vault) *kinds.Conditions { return &o.Status })
}

func addVault(v *graph.View, object *kinds.Vault) error {
	spec := object.Spec
	if err := checkControlPlane(spec.ControlPlaneRef); err != nil {
		return err
	}
	if winner := oldestInClass(v, vaultsByPrefix.List(v, spec.Prefix)); winner != nil && winner.Name != object.Name {
		return fmt.Errorf("the older KongVault %s has the prefix %q", winner.Name, spec.Prefix)
	}

	fields := schema.Object{"name": spec.Backend, "prefix": spec.Prefix}
	if spec.Description != "" {
		fields["description"] = spec.Description
	}
	if tags := distinct(append(Split(object.Annotations[Prefix+"tags"]), spec.Tags...)); len(tags) > 0 {
		fields["tags"] = Array(tags)
	}
	if len(spec.Config) > 0 {
		config, err := schema.DecodeJSON(spec.Config)
		if err != nil {
			return fmt.Errorf("spec.config: %w", err)
		}
		fields["config"] = config
	}

	err := addValid(v, graph.Entity{Kind: "vaults", Fields: fields}).err
	if err == nil {
		return nil
	}
	if kept := v.Keep("vaults", ""); kept {
		return fmt.Errorf("the last valid version stays in effect: %w", err)
	}
	return err
}
