package bulk

import (
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addMigrationRecord adds the entity by which a migrated plugin knows that it is not new. It must be in the
// same revision, because the leader acts on the plugin at any moment.
func (r *replacer) addMigrationRecord(k *model.Kind, p *pendingEntity) error {
	if !r.isMigration || k.Name != model.Plugins || r.w.View.Workspace != model.DefaultWorkspace {
		return nil
	}
	plugin := r.kinds.Bundled.ByName(schema.GetString(p.out, "name"))
	if plugin == nil || plugin.Traits.MigrationRecord == nil {
		return nil
	}
	record := plugin.Traits.MigrationRecord(p.stored, p.out)
	if record == nil {
		return nil
	}

	kind := r.kinds.ByName[record.Kind]
	key := schema.GetString(record.Fields, "key")
	if _, isDeclared := r.names[kind.Name].find("key", key); isDeclared { // the source is another Sluice
		return nil
	}

	id, err := r.w.View.LookupIDByField(r.tx, kind, "key", key)
	if errors.Is(err, reject.ErrNotFound) {
		id = r.unusedID(kind, key, nil)
	} else if err != nil {
		return err
	}
	id = model.CanonicalID(id)

	record.Fields["id"] = id
	o, err := kind.Schema.Process(record.Fields, schema.Declare, nil)
	if err != nil {
		return err
	}
	body, err := kind.Schema.Encode(o)
	if err != nil {
		return err
	}

	r.migrationRecords = append(r.migrationRecords, model.Ref{Kind: kind.Name, ID: id})
	return r.add(kind, p.index, id, o, body)
}
