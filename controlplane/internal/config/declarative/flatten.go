package declarative

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// flattener converts a nested document to one list of entities per kind.
type flattener struct {
	s           *Service
	source      *documentSource
	version     string
	reader      fieldReader
	configs     schema.Object // _plugin_configs
	transform   any           // _transform, or nil
	reported    []string      // the password problems so far
	dropped     int           // the warnings of reviewDropped so far
	deprecated  []string      // the messages of warnOfDeprecated so far
	info        deckInfo
	teams       []teamPart              // nil unless OpenTeams found several
	records     map[string]*spool.Spool // encoded flatEntity values, by kind
	record      []byte
	order       int
	duplicates  map[uuid.UUID]int       // number of parents without ID or name, by content hash
	inventedIDs map[string]bool         // the IDs given to those parents
	skipped     map[string]int          // entities left out by skip_consumers, by kind
	errs        schema.Object           // structural errors of the document
	members     map[[2]string]bool      // consumer and group of each membership seen
	links       map[string]partialLinks // by plugin ID; an entry is removed when its plugin is added
	errorCount  int                     // calls of addError
	expanded    int                     // total bytes of the entities so far, with aliases expanded
	sampler     *sampler                // nil for a small document and in a migration
	// unknownMappings are the unknown top-level keys whose value is a mapping.
	unknownMappings []string
	// parents is bulk.Declaration.Parents.
	parents map[review.Origin]bulk.Parent
	// contradictions is bulk.Declaration.Contradictions.
	contradictions map[review.Origin]schema.LostValue
	// ignoresSkipConsumers is set if the document, or a team in it, has a skip_consumers that DB-less mode ignores.
	ignoresSkipConsumers bool
	// count is the number of entities, and kinds lists their kinds. Done sets both.
	count int
	kinds []string
}

// unsupportedLists are the lists in decK's files that Sluice accepts only when they are empty.
var unsupportedLists = []string{"ai_models", "licenses", "rbac_roles", "service_packages"}

// errTooManyErrors stops flatten once the error list is full.
var errTooManyErrors = errors.New(schema.MsgMoreErrors)

// flatten extracts the entities of a document, including nested ones.
func (s *Service) flatten(top schema.Object, from *documentSource) (*flattener, error) {
	f := &flattener{s: s, source: from, records: map[string]*spool.Spool{}, duplicates: map[uuid.UUID]int{}, errs: schema.Object{}}
	f.inventedIDs = map[string]bool{}
	f.skipped = map[string]int{}

	from.receiveSpellings(top)
	liftDumpMark(top)
	f.reader.isYAML = from.isYAML
	f.reader.readMeta(top)

	switch version := top["_format_version"].(type) {
	case nil:
		f.errs["_format_version"] = "required field missing"
	case string:
		f.version = version
	case float64:
		f.version = fmt.Sprintf("%.1f", version)
	case int64:
		f.version = fmt.Sprintf("%d.0", version)
	default:
		f.errs["_format_version"] = "expected a string"
	}
	if f.version != "" && !slices.Contains(versions, f.version) {
		f.errs["_format_version"] = "expected one of: 1.1, 2.1, 3.0"
	}

	f.refuseRepeated()
	f.configs, _ = top["_plugin_configs"].(schema.Object)
	f.transform = top["_transform"]
	f.readDeckInfo(top["_info"])
	f.readTeams()
	f.readPartialLinks(top[keyPartialLinks])
	renameCostTable(top)
	if from.large && s.keep == nil {
		f.sampler = newSampler(top["_transform"] == false)
	}

	for _, name := range sortedKeys(top) {
		if isMetaKey(name) {
			continue
		}
		v := top[name]
		empty, isObject := v.(schema.Object)
		switch {
		case s.names[name] == nil && slices.Contains(unsupportedLists, name):
			if items, ok := v.([]any); v != nil && (!ok || len(items) > 0) {
				f.addError(docPath{name}, schema.MsgUnsupported)
			}
		case s.names[name] == nil && name != keyCustomEntities:
			f.addError(docPath{schema.Shorten(name)}, "unknown field")
			if isObject {
				f.unknownMappings = append(f.unknownMappings, name)
			}
		case v == nil, isList(v), isObject && len(empty) == 0:
			// The value is valid: null and {} count as empty lists.
		default:
			f.errs[name] = "expected an array"
		}
	}

	if err := f.addLists(top); errors.Is(err, errTooManyErrors) {
		return f, nil
	} else if err != nil {
		return nil, err
	}

	if f.teams != nil {
		f.info = deckInfo{} // each team has its own _info, and none applies to the whole document
	}
	f.rejectUnusedLinks()
	f.warnOfSkipped()
	f.members = nil // free the memory before the catalog needs its own
	return f, nil
}

// addLists adds the entities of the top-level lists.
func (f *flattener) addLists(top schema.Object) error {
	if err := f.addDefinitions(top); err != nil {
		return err
	}
	if f.s.defined != nil {
		f.s.defined(f.s.o.Plugins, f.s.o.Kinds)
	}

	for _, def := range f.s.kinds {
		items := top[def.Kind()]
		delete(top, def.Kind())
		if err := f.addList(def, items, nil, nil); err != nil {
			return err
		}
	}
	return f.addCustomEntities(top[keyCustomEntities])
}

func sortedKeys(o schema.Object) []string {
	out := make([]string, 0, len(o))
	for name := range o {
		out = append(out, name)
	}
	sort.Strings(out)
	return out
}

// parent is the entity that encloses a nested one.
type parent struct {
	def *entity.Def
	ref schema.Object
	// known means that the ID appears in the document, so errors may show it.
	known bool
	// name is the value of its endpoint key, or "".
	name string
}

// addList adds the entities of a list.
func (f *flattener) addList(def *entity.Def, items any, at *pathNode, outer *parent) error {
	return eachItem(items, func(i int, v any) error {
		if f.errorCount > schema.MaxErrors || f.sampler.isErrorListFull() {
			return errTooManyErrors
		}
		return f.addEntity(def, v, &pathNode{at, def.Kind(), i}, outer)
	})
}

// addEntity adds an entity and its children.
func (f *flattener) addEntity(def *entity.Def, v any, at *pathNode, outer *parent) (err error) {
	f.useInfoOfTeam(at)
	given, ok := v.(schema.Object)
	if !ok {
		if text, isText := f.reader.text(v).(string); isText && outer != nil && def.Schema.EndpointKey != "" {
			given = schema.Object{def.Schema.EndpointKey: text}
		} else {
			f.addError(at.path(), "expected a record")
			return nil
		}
	}

	if f.info.SkipConsumers && consumerdata.Includes(f.s.o.Kinds, def.Kind(), given) {
		f.skipped[def.Kind()]++
		delete(f.links, schema.GetString(given, "id"))
		return nil
	}

	fields := schema.Object{}
	children := map[*entity.Def]any{}
	var order []*entity.Def
	var members []nestedMembers
	for _, name := range sortedKeys(given) {
		v := given[name]
		if name == "_comment" || name == "_ignore" {
			continue
		}
		if nested, ok := membershipList(def, name); ok && f.s.names[kindMembers] != nil {
			members = append(members, nested)
			continue
		}

		if l, ok := v.(*spooledList); ok && f.childKind(def, name, nil) == nil {
			if v, err = l.values(); err != nil {
				return err
			}
		}
		if child := f.childKind(def, name, v); child != nil {
			if isList(v) {
				children[child] = v
				order = append(order, child)
				continue
			}
			if empty, isObject := v.(schema.Object); v == nil || (isObject && len(empty) == 0) {
				continue
			}
		}
		fields[name] = v
	}

	added := ""
	if outer != nil {
		if field := foreignField(def, outer.def); fields[field] == nil {
			fields[field] = outer.ref
			if !outer.known {
				added = field
			}
		}
	}

	f.info.applyTagsAndDefaults(def, fields)
	f.applyNamedConfig(def, fields, at)
	f.reader.keepsNulls = f.transform == false || f.copiesGateway()
	f.reader.readEntity(def.Schema, fields)
	f.warnOfDeprecated(def, fields, at)
	f.upgradePaths(def, fields)
	f.markPasswordHash(def, fields, at, outer == nil || outer.known)
	f.adaptEnterprise(def.Kind(), fields, at)
	if err := f.checkLimits(fields, at); err != nil {
		return err
	}
	contradiction := f.reviewDropped(def, given, fields, at)

	if len(order) > 0 {
		known := isID(fields["id"])
		hasID := fields["id"] != nil
		ref := f.referenceForChildren(def, fields) // may set fields["id"]
		p := &parent{def, ref, known, schema.GetString(fields, def.Schema.EndpointKey)}
		if !hasID && fields["id"] != nil {
			added += " id"
		}
		for _, child := range order {
			if err := f.addList(child, children[child], at, p); err != nil {
				return err
			}
		}
	}

	for _, nested := range members {
		ref := f.referenceForChildren(def, fields)
		if err := f.addMembers(nested, given[nested.key], ref, fields[def.Schema.EndpointKey], &pathNode{at, nested.key, -1}); err != nil {
			return err
		}
	}

	before := f.order
	f.add(def, fields, added, at)
	if f.order > before {
		f.noteContradiction(def, contradiction)
	}
	if outer != nil && f.order > before {
		f.noteParent(def, given, fields, outer)
	}
	return nil
}

// copiesGateway reports whether the entities come from a migration or a dump.
func (f *flattener) copiesGateway() bool { return f.s.keep != nil || f.info.keepExistingIDs }

// checkLimits adds an entity to the document's totals and returns an error if a limit is exceeded.
func (f *flattener) checkLimits(fields schema.Object, at *pathNode) error {
	var s valueSize
	err := s.add(fields, 0)
	f.expanded += s.expandedBytes()
	switch {
	case s.values > schema.MaxValues:
		err = limitErrorf("too many values in one entity: the limit is %d", schema.MaxValues)
	case f.expanded > f.source.maxExpandedBytes():
		err = errExpansion
	case f.order > freeEntities+f.source.bytes/2:
		err = limitErrorf("aliases repeat too many entities: the limit is %d plus one for every 2 bytes of the document", freeEntities)
	}
	if err != nil {
		return parseError{fmt.Errorf("%s: %w", at.path(), err)}
	}

	if check, ok := f.source.ctx.Value(sizeCheckKey{}).(SizeCheck); ok {
		if err := check(f.order+1, f.source.bytes); err != nil {
			return err
		}
	}
	return f.source.ctx.Err()
}

// add records an entity whose children have been removed.
func (f *flattener) add(def *entity.Def, fields schema.Object, added string, at *pathNode) {
	if f.s.keep != nil && !f.s.keep(def.Kind(), fields) {
		return
	}

	f.notifyObserver(def, fields)
	body, err := schema.EncodeJSON(fields)
	if err != nil {
		f.addError(at.path(), err.Error())
		return
	}

	f.order++
	records := f.records[def.Kind()]
	if records == nil {
		records = f.s.codec.New()
		f.records[def.Kind()] = records
	}

	f.sampler.sampleEntity(def, records.Len(), body)
	f.record = appendRecord(f.record[:0], f.order, added, at, body)
	records.Append(f.record)
}

// childKind returns the kind nested under a key of an entity, or nil if the key is a field.
func (f *flattener) childKind(def *entity.Def, name string, v any) *entity.Def {
	if f.info.overrides && def.Kind() == "consumer_groups" && name == "plugins" {
		name = kindOverrides
	}

	child := f.s.names[name]
	if child == nil || foreignField(child, def) == "" {
		return nil
	}

	if def.Schema.Field(name) != nil {
		// A certificate's snis can be a list of names or of entities.
		list, _ := v.([]any)
		if len(list) == 0 {
			return nil
		}
		if _, entities := list[0].(schema.Object); !entities {
			return nil
		}
	}
	return child
}

// foreignField returns the field by which one kind references another, or "".
func foreignField(def, target *entity.Def) string {
	for i := range def.Schema.Fields {
		if fd := &def.Schema.Fields[i]; fd.Type == schema.Foreign && fd.Reference == target.Kind() {
			return fd.Name
		}
	}
	return ""
}

// referenceForChildren returns the reference that an entity's children use. An entity with neither ID nor name
// gets an ID derived from its content.
func (f *flattener) referenceForChildren(def *entity.Def, fields schema.Object) schema.Object {
	if id, ok := fields["id"].(string); ok {
		return schema.Object{"id": id}
	}

	if key := def.Schema.EndpointKey; key != "" {
		if name, ok := fields[key].(string); ok {
			return schema.Object{key: name}
		}
	}

	b, err := schema.EncodeJSON(fields)
	if err != nil {
		b = []byte(fmt.Sprint(fields))
	}

	id := uuids.V5(uuids.NamespaceOID, append([]byte(def.Kind()+"\x00"), b...))
	n := f.duplicates[id]
	f.duplicates[id]++
	if n > 0 {
		id = uuids.V5(id, []byte(strconv.Itoa(n)))
	}

	fields["id"] = id.String()
	f.inventedIDs[id.String()] = true
	return schema.Object{"id": id.String()}
}

// Kinds implements bulk.EntitySource.
func (f *flattener) Kinds() []string { return slices.Collect(maps.Keys(f.records)) }

// Len implements bulk.EntitySource.
func (f *flattener) Len(kind string) int {
	if records := f.records[kind]; records != nil {
		return records.Len()
	}
	return 0
}

// Each implements bulk.EntitySource.
func (f *flattener) Each(kind string, fn func(i int, entity []byte) error) error {
	records := f.records[kind]
	if records == nil {
		return nil
	}
	i := -1
	return records.Each(func(b []byte) error {
		i++
		return fn(i, recordBody(b))
	})
}

// entitiesAt returns the entities of a kind at the wanted indexes.
func (f *flattener) entitiesAt(kind string, wanted map[int]bool) map[int]flatEntity {
	out := make(map[int]flatEntity, len(wanted))
	i := -1
	if records := f.records[kind]; records != nil {
		_ = records.Each(func(b []byte) error { // an in-memory spool cannot be corrupt
			i++
			if wanted[i] {
				out[i] = decodeRecord(b)
			}
			return nil
		})
	}
	return out
}

// Done implements bulk.EntitySource.
func (f *flattener) Done() {
	for kind, records := range f.records {
		f.count += records.Len()
		f.kinds = append(f.kinds, kind)
	}
	f.records = nil
}

// addError records a structural error at a path.
func (f *flattener) addError(at docPath, message string) {
	f.errorCount++
	if f.errorCount <= schema.MaxErrors {
		putErrorAt(f.errs, at, schema.Shorten(message))
	}
}
