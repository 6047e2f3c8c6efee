package catalog

import (
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Constraints describes what an entity requires of the other entities.
type Constraints struct {
	// Unique lists the index entries that no other entity may have.
	Unique []store.Index
	// References lists the entities that must exist. For an entity outside the default workspace, they
	// include the workspace's workspace_names entry.
	References []Ref
	// Runtime marks entities that data planes write while serving, such as tokens.
	Runtime bool
}

// Constraints returns the constraints of a stored entity. A nil body has none.
func (c *Catalog) Constraints(kind string, body []byte) (Constraints, error) {
	k := c.kinds.ByName[kind]
	if k == nil || body == nil {
		return Constraints{}, nil
	}

	o, err := k.Schema.Decode(body)
	if err != nil {
		return Constraints{}, fmt.Errorf("decode %s: %w", kind, err)
	}

	out := Constraints{Runtime: k.Schema.Runtime, Unique: hashedKeyIndex(k, o)}
	if workspace := k.Workspace(o); workspace != model.DefaultWorkspace {
		out.References = append(out.References, Ref{Kind: model.WorkspaceNames, ID: workspace})
	}

	indexes, err := k.Indexes(o)
	for _, index := range indexes {
		if index.Exclusive {
			out.Unique = append(out.Unique, index)
		}
	}
	out.References = append(out.References, c.kinds.ReferencesIn(k, indexes)...)
	return out, err
}

// hashedKeyIndex returns the index entry that a plain API key would have as a hash. Other entities have none.
func hashedKeyIndex(k *model.Kind, o schema.Object) []store.Index {
	if k.PlainKey(o) == "" {
		return nil
	}
	u := k.FindUniqueField(k.KeyHashField)
	return []store.Index{{Name: u.Index, Key: u.Key(k.Workspace(o), k.KeyHash(o)), Exclusive: true}}
}
