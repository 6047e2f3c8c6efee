package luaplugin

import (
	"fmt"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// classifications are the values of the field attribute "classification". As in Kong 3.17, it has no effect.
var classifications = []string{"public", "internal", "confidential"}

// classificationConstants returns typedefs.classification.
func classificationConstants(l *glua.LState) *glua.LTable {
	constants := l.CreateTable(0, len(classifications))
	for _, value := range classifications {
		constants.RawSetString(strings.ToUpper(value), glua.LString(value))
	}
	return constants
}

// dropClassifications checks and removes the attribute in a schema or field, and in all fields below it.
func dropClassifications(definition schema.Object) error {
	if value, isGiven := definition["classification"]; isGiven {
		if text, _ := value.(string); !slices.Contains(classifications, text) {
			return fmt.Errorf("classification: got %v, expected one of: %s", value, strings.Join(classifications, ", "))
		}
		delete(definition, "classification")
	}

	for _, field := range fieldsBelow(definition) {
		if err := dropClassifications(field); err != nil {
			return err
		}
	}
	return nil
}

// fieldsBelow returns the definitions of the fields that a schema or field directly contains.
func fieldsBelow(definition schema.Object) (fields []schema.Object) {
	add := func(v any) {
		if field, ok := v.(schema.Object); ok {
			fields = append(fields, field)
		}
	}
	add(definition["elements"])
	add(definition["keys"])
	add(definition["values"])

	members, _ := definition["fields"].([]any)
	shorthands, _ := definition["shorthand_fields"].([]any)
	for _, entry := range slices.Concat(members, shorthands) {
		named, _ := entry.(schema.Object)
		for _, field := range named {
			add(field)
		}
	}
	return fields
}
