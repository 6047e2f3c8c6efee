package controlplane

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// storedEntities returns all entities of the given kinds.
func (c *ControlPlane) storedEntities(kinds ...string) (entities []command.StoredEntity, err error) {
	err = c.store.ViewCached(func(tx store.Tx) error {
		for _, kind := range kinds {
			err := tx.List(kind, "", math.MaxInt, func(id string, body []byte) bool {
				entities = append(entities, command.StoredEntity{Kind: kind, ID: strings.Clone(id), Body: bytes.Clone(body)})
				return true
			})
			if err != nil {
				return fmt.Errorf("list %s: %w", kind, err)
			}
		}
		return nil
	})
	return entities, err
}

// checkPlugins builds the stored plugin configs as a write does. Only a data plane can build the rest.
// It reports only the errors for which counts returns true.
func (c *ControlPlane) checkPlugins(ctx context.Context, counts func(error) bool) error {
	stored, err := c.storedEntities("plugins")
	if err != nil || len(stored) == 0 {
		return err
	}

	registry, err := plugins.Load(ctx, c.o.Registry, c.s, c.log)
	if err != nil {
		return err
	}
	luaPool, err := c.newLuaPool()
	if err != nil {
		return err
	}

	build := catalog.PluginLoadCheck(luaPool)
	needed := 0
	for _, e := range stored {
		o, err := schema.DecodeObject(e.Body)
		if err != nil {
			return fmt.Errorf("decode plugin %s: %w", e.ID, err)
		}
		//nolint:contextcheck // it reads only variables and files
		if err := c.warnOfUnlistedSecrets(registry.ByName(schema.GetString(o, "name")), o); err != nil {
			return err
		}

		err = build(registry.Set, o)
		if err == nil || !counts(err) || o["enabled"] == false {
			continue
		}

		p := registry.ByName(schema.GetString(o, "name"))
		reason := mask.SecretsOf(p.Schema, schema.Object{"config": o["config"]}).Redact(err.Error())
		c.log.Warn("entity would be held back", "kind", e.Kind, "id", e.ID, "name", p.Name, "reason", reason)
		if p.Role != pdk.RoleOptional && o["log_only"] != true {
			needed++
		}
	}

	return command.LostRoutesError(needed, c.log)
}
