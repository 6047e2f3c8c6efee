package ops

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// mainFields are the columns of a list, for all kinds. The references, tags and ID follow them.
var mainFields = strings.Fields(`name instance_name username custom_id target prefix group kid client_id
	protocol host hostname port path protocols methods hosts paths expression snis strip_path algorithm weight enabled`)

// ownFields are further columns of some kinds. They show a field's default if an entity omits it.
var ownFields = map[string][]string{
	entity.KindCustomPlugins: {"role"},
	entity.KindClonedPlugins: {"ref", "priority"},
}

// printRows prints one row for each entity. It omits the columns in which no entity has a value.
func (g Get) printRows(def *entity.Def, list *entityList) error {
	if len(list.entities) == 0 {
		_, err := fmt.Fprintf(g.Out, "No %s.\n", def.Schema.Collection())
		return err
	}

	columns := slices.Clone(mainFields)
	for _, field := range ownFields[def.Kind()] {
		columns = append(columns, field)
		for _, o := range list.entities {
			o[field] = cmp.Or(o[field], def.Schema.Field(field).Default)
		}
	}
	for i := range def.Schema.Fields {
		if f := &def.Schema.Fields[i]; f.Type == schema.Foreign {
			columns = append(columns, f.Name)
		}
	}
	columns = slices.DeleteFunc(append(columns, "tags", "id"), func(field string) bool {
		return !slices.ContainsFunc(list.entities, func(o schema.Object) bool { return list.cell(o[field]) != "" })
	})

	rows := make([][]string, len(list.entities))
	for i, o := range list.entities {
		masked, _ := audit.Mask(g.Kinds, def.Kind(), o)
		for _, field := range columns {
			rows[i] = append(rows[i], cmp.Or(list.cell(masked[field]), "-"))
		}
	}
	slices.SortFunc(rows, slices.Compare)

	for i, field := range columns {
		columns[i] = strings.ToUpper(field)
	}
	t := newTable(g.Out, columns...)
	for _, row := range rows {
		t.addRow(row...)
	}
	return t.flush()
}

// printFields prints one row for each line of each field that has a value, and an empty row between entities.
func (g Get) printFields(def *entity.Def, list *entityList) error {
	t := newTable(g.Out, "FIELD", "VALUE")
	for i, o := range list.entities {
		if i > 0 {
			t.addRow()
		}
		masked, _ := audit.Mask(g.Kinds, def.Kind(), o)
		list.addFields(t, "", masked)
	}
	return t.flush()
}

func (l *entityList) addFields(t table, prefix string, o schema.Object) {
	for _, field := range slices.Sorted(maps.Keys(o)) {
		if record, ok := o[field].(schema.Object); ok && referencedID(record) == "" {
			l.addFields(t, prefix+field+".", record)
		} else if text := l.cell(o[field]); text != "" {
			label := prefix + field
			for _, line := range displayLines(text) {
				t.addRow(label, line)
				label = ""
			}
		}
	}
}

// cell formats a value, and returns "" for null or an empty list.
func (l *entityList) cell(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return v
	case []any:
		cells := make([]string, len(v))
		for i, element := range v {
			cells[i] = l.cell(element)
		}
		return strings.Join(cells, ",")
	case schema.Object:
		if id := referencedID(v); id != "" {
			return cmp.Or(l.names[id], id)
		}
	}

	text, _ := schema.EncodeJSON(value) // it was decoded from JSON
	return string(text)
}

// referencedID returns the ID in a reference to another entity, or "" for another object.
func referencedID(o schema.Object) string {
	if len(o) != 1 {
		return ""
	}
	return schema.GetString(o, "id")
}
