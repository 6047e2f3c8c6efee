// Package model describes how entities are stored: each kind's references, unique values, indexes and secrets,
// compiled once from its definition.
//
// Indexes are named after the kind and field, such as "services.name". For workspace-scoped kinds, an
// index key starts with the workspace ID, which is empty for the default workspace, and a slash. A
// stored entity carries its workspace ID unless it is in the default workspace. References never cross
// workspaces.
package model

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Kind is the catalog's description of an entity type, compiled once from its schema.
type Kind struct {
	Def    *entity.Def
	Schema *schema.Schema
	Name   string
	// Declared has the traits of the kind.
	Declared *entity.Def
	bundled  *pluginset.Set
	// KeyField and KeyHashField hold the two forms of an API key. They are "" for other kinds.
	KeyField, KeyHashField string
	// PK is the primary key field, almost always "id".
	PK string
	// Local is set for kinds that are not streamed to data planes.
	Local bool
	// Core is set for kinds that no plugin defines.
	Core bool
	// Foreign lists the kind's foreign fields.
	// Referrers lists the foreign fields of other kinds that reference this kind.
	Foreign    []Reference
	Referrers  []Reference
	Uniques    []UniqueField
	Tuple      []string // fields of the composite unique constraint, or nil
	TupleIndex string
	Tagged     bool
	// WorkspaceScoped is set if each entity belongs to one workspace. Other kinds are global.
	WorkspaceScoped bool
	// optionalInTuple holds the fields of the composite unique constraint that are part of the index
	// key only when they are not null.
	optionalInTuple map[string]bool
	// softFields are the paths of ID lists, such as ca_certificates. They are not foreign fields, but
	// the listed entities cannot be deleted.
	softFields []string
	// SoftReferrers are the ID lists (softFields) of other kinds that reference this kind.
	SoftReferrers []SoftReference
}

// Reference is a foreign field.
type Reference struct {
	Kind     *Kind // the kind that has the field
	Field    string
	Target   *Kind
	OnDelete string
	Index    string
}

// SoftReference is a list of IDs in another kind, with its index.
type SoftReference struct {
	Kind  *Kind
	Index string
}

// UniqueField is a field whose value no two entities share.
type UniqueField struct {
	Name  string
	Index string
	// Global means that values are unique across all workspaces.
	Global bool
}

func (k *Kind) compile(byName map[string]*Kind) error {
	for i := range k.Schema.Fields {
		f := &k.Schema.Fields[i]
		isList := f.Type == schema.Array || f.Type == schema.Set
		switch {
		case f.Type == schema.Foreign:
			target := byName[f.Reference]
			if target == nil {
				return fmt.Errorf("field %s refers to unknown entity type %s", f.Name, f.Reference)
			}
			r := Reference{Kind: k, Field: f.Name, Target: target, OnDelete: f.OnDelete, Index: k.Name + "." + f.Name}
			if k.Name == SNIs && target.Name == Certificates {
				r.OnDelete = OnDeleteCascade // SNIs are part of their certificate
			}
			k.Foreign = append(k.Foreign, r)
			target.Referrers = append(target.Referrers, r)
		case f.Name == FieldTags:
			k.Tagged = true
		case isList && (f.Name == CACertificates || f.Name == Certificates):
			k.addSoftField(byName[f.Name], f.Name)
		}
		if f.Unique && f.Name != k.PK {
			k.Uniques = append(k.Uniques, NewUniqueField(k.Schema, f))
		}
	}

	if key := k.Declared.Traits.APIKey; key != nil && k.FindUniqueField(key.HashField) != nil {
		k.KeyField = key.Field
		k.KeyHashField = key.HashField
	}
	if k.Name == Plugins {
		k.addSoftField(byName[CACertificates], PathPluginCAs)
		k.addSoftField(byName[Partials], FieldPartials)
	}

	if tuple := k.Schema.CacheKey; len(tuple) > 1 {
		k.Tuple = tuple
		k.TupleIndex = k.Name
		k.optionalInTuple = map[string]bool{}
		for _, name := range tuple {
			f := k.Schema.Field(name)
			switch {
			case f == nil:
				return fmt.Errorf("unique constraint refers to unknown field %s", name)
			case f.Extra:
				// The field was added in a later release. Entities that do not set it must keep their
				// existing index keys.
				k.optionalInTuple[name] = true
			default:
				k.TupleIndex += "." + name
			}
		}
	}
	return nil
}

func (k *Kind) addSoftField(target *Kind, path string) {
	if target != nil {
		k.softFields = append(k.softFields, path)
		target.SoftReferrers = append(target.SoftReferrers, SoftReference{k, k.Name + "." + path})
	}
}

// FindUniqueField returns the unique field with the given name, or nil.
func (k *Kind) FindUniqueField(name string) *UniqueField {
	for i := range k.Uniques {
		if k.Uniques[i].Name == name {
			return &k.Uniques[i]
		}
	}
	return nil
}

// PairedField returns the field that forms a unique pair with a foreign field, such as an upstream's
// target or a consumer's group, or "" if there is no such pair.
func (k *Kind) PairedField(field string) string {
	if len(k.Tuple) != 2 || field == "" || !slices.Contains(k.Tuple, field) {
		return ""
	}
	if k.Tuple[0] == field {
		return k.Tuple[1]
	}
	return k.Tuple[0]
}

// ID returns the primary key of an entity, or "".
func (k *Kind) ID(o schema.Object) string {
	id, _ := o[k.PK].(string)
	return id
}

// Workspace returns the workspace ID of a stored entity, or "" for the default workspace.
func (k *Kind) Workspace(o schema.Object) string {
	if !k.WorkspaceScoped {
		return DefaultWorkspace
	}
	id, _ := o[schema.WorkspaceID].(string)
	return id
}

// InWorkspace reports whether an entity is in the given workspace or is global.
func (k *Kind) InWorkspace(o schema.Object, workspace string) bool {
	return !k.WorkspaceScoped || k.Workspace(o) == workspace
}

// TupleFields returns the values of the composite unique constraint, for error messages.
func (k *Kind) TupleFields(o schema.Object) schema.Object {
	fields := schema.Object{}
	for _, name := range k.Tuple {
		if v := o[name]; v != nil || !k.optionalInTuple[name] {
			fields[name] = v
		}
	}
	return fields
}

// DeclaredPlugin returns the plugin that has the traits of a plugin entity.
func (k *Kind) DeclaredPlugin(o schema.Object) *pdk.Plugin {
	return k.bundled.Declared(schema.GetString(o, "name"))
}

// Mask is reject.Mask for an entity of the kind.
func (k *Kind) Mask(err error, versions ...schema.Object) error {
	return reject.Mask(err, k.Schema, k.bundled, versions...)
}
