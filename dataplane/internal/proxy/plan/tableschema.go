package plan

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// tableSchema describes how the entities of one kind are indexed. It is built once.
type tableSchema struct {
	def *entity.Def
	// keys lists the unique and indexed fields.
	// refs lists the foreign key fields.
	keys, refs []column
	id, name   column
	// lazyIndex is set for kinds that only plugins look up by key. Their index is built on first use.
	lazyIndex bool
	// lazyRefs is set for credentials until a plugin lists those of a consumer, which no bundled one does.
	lazyRefs atomic.Bool
	// sharesKeys is set for consumers and credentials, whose keys share the memory of their bodies.
	sharesKeys bool
	// withRef is a struct of a credential and its entity.Ref, or nil for other kinds. Allocating the two
	// together saves an object, and a cache miss per request.
	withRef reflect.Type
}

type column struct {
	name  string
	index int
	// field is set if the column is a string.
	field *cow.Field
}

func newTableSchema(def *entity.Def) *tableSchema {
	s := &tableSchema{def: def, id: column{index: -1}, name: column{index: -1}, lazyIndex: def.Schema.Name == "routes" || def.Schema.Name == "services"}
	t := reflect.TypeOf(def.New()).Elem()

	fields := map[string]int{}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		fields[name] = i
	}

	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		index, ok := fields[f.Name]
		if !ok {
			continue
		}

		c := column{name: f.Name, index: index}
		if t.Field(index).Type.Kind() == reflect.String {
			c.field = cow.FieldOf(t, index)
		}
		isKey := f.Unique || f.Indexed || slices.Contains(def.Indexes, f.Name) || f.Name == def.Schema.EndpointKey
		switch kind := t.Field(index).Type; {
		case f.Type == schema.Foreign && kind == reflect.TypeFor[*entity.Ref]() && !def.Many:
			s.refs = append(s.refs, c)
		case kind.Kind() == reflect.String && isKey:
			s.keys = append(s.keys, c)
		}

		if f.Name == "id" && t.Field(index).Type.Kind() == reflect.String {
			s.id = c
		}
		if f.Name == "name" && t.Field(index).Type.Kind() == reflect.String {
			s.name = c
		}
	}

	s.sharesKeys = def.Kind() == entity.Consumers.Kind() || s.isCredential()
	s.lazyRefs.Store(s.isCredential())
	hasDefaults := !reflect.ValueOf(def.New()).Elem().IsZero()
	if s.isCredential() && !hasDefaults {
		s.withRef = reflect.StructOf([]reflect.StructField{{Name: "Entity", Type: t}, {Name: "Ref", Type: reflect.TypeFor[entity.Ref]()}})
	}
	return s
}

// isCredential reports whether the entities belong only to a consumer and have a unique key.
func (s *tableSchema) isCredential() bool {
	hasUniqueKey := slices.ContainsFunc(s.def.Schema.Fields, func(f schema.Field) bool { return f.Unique && f.Name != "id" })
	return hasUniqueKey && len(s.refs) == 1 && s.refs[0].name == "consumer"
}

// allocate returns a new entity. ownRef is room for its only reference, or nil.
func (s *tableSchema) allocate() (v any, ownRef *entity.Ref) {
	if s.withRef == nil {
		return s.def.New(), nil
	}
	both := reflect.New(s.withRef).Elem()
	ownRef, _ = reflect.TypeAssert[*entity.Ref](both.Field(1).Addr())
	return both.Field(0).Addr().Interface(), ownRef
}

// workspaceField appears in every body that specifies a workspace.
var workspaceField = []byte(`"` + schema.WorkspaceID + `":`)

var hashSeed = maphash.MakeSeed()

// refCache holds recently decoded references, for interning.
type refCache [256]*entity.Ref

// decode decodes a body into its typed struct and returns the workspace that it specifies.
func (s *tableSchema) decode(id string, body []byte, recentRefs *refCache) (v any, space string, err error) {
	v, ownRef := s.allocate()
	if err := json.Unmarshal(body, v); err != nil {
		return nil, "", fmt.Errorf("decode: %w", err)
	}
	fields := reflect.ValueOf(v).Elem()
	s.shareKeys(fields, id, body)
	s.shareRefs(fields, body, ownRef, recentRefs)
	if s.def.Schema.Workspaceable && bytes.Contains(body, workspaceField) {
		var header struct {
			ID string `json:"ws_id"`
		}
		if err := json.Unmarshal(body, &header); err != nil {
			return nil, "", fmt.Errorf("decode: %w", err)
		}
		space = header.ID
	}
	return v, space, nil
}

// shareKeys replaces the decoded id and keys with equal strings that the node keeps anyway.
func (s *tableSchema) shareKeys(fields reflect.Value, id string, body []byte) {
	if s.id.index >= 0 {
		if f := fields.Field(s.id.index); f.String() == id {
			f.SetString(id)
		}
	}
	if !s.sharesKeys {
		return
	}
	for _, c := range s.keys {
		f := fields.Field(c.index)
		f.SetString(config.ShareText(body, f.String()))
	}
}

// shareRefs moves the decoded reference to ownRef. If that is nil, it interns the references instead.
func (s *tableSchema) shareRefs(fields reflect.Value, body []byte, ownRef *entity.Ref, recentRefs *refCache) {
	for _, c := range s.refs {
		f := fields.Field(c.index)
		r, _ := reflect.TypeAssert[*entity.Ref](f)
		if r == nil {
			continue
		}
		if ownRef != nil {
			ownRef.ID = config.ShareText(body, r.ID)
			f.Set(reflect.ValueOf(ownRef))
			continue
		}

		seen := &recentRefs[maphash.String(hashSeed, r.ID)%uint64(len(recentRefs))]
		if *seen != nil && (*seen).ID == r.ID {
			f.Set(reflect.ValueOf(*seen))
		} else {
			*seen = r
		}
	}
}

func (c column) text(v any) string {
	if c.index < 0 {
		return ""
	}
	return reflect.ValueOf(v).Elem().Field(c.index).String()
}

func (c column) ref(v any) string {
	r, _ := reflect.TypeAssert[*entity.Ref](reflect.ValueOf(v).Elem().Field(c.index))
	return entity.RefID(r)
}
