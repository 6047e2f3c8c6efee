// Package keywords finds the keywords of a JSON Schema that look like constraints, but that validation ignores.
// JSON Schema allows any unknown keyword, so a misspelled one constrains nothing.
package keywords

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/internal/typo"
)

// maxFindings bounds the findings of one config.
const maxFindings = 4

type object = map[string]any

// Dialect is how a plugin reads its schemas.
type Dialect struct {
	// Draft is 4, 6, 7, 2019 or 2020.
	Draft int
	// Nullable means that OpenAPI's keyword of that name is obeyed.
	Nullable bool
	// LoneRef means that the keywords beside $ref are ignored even in a draft that obeys them, as in OpenAPI 3.0.
	LoneRef bool
	// ArrayLengths means that minLength and maxLength also apply to arrays.
	ArrayLengths bool
	// BareParameters means that a parameter may have a schema's keywords outside schema, as in Swagger 2.
	BareParameters bool
	// MediaTypeRefs means that a media type may be a $ref, as in OpenAPI 3.2.
	MediaTypeRefs bool
}

// firstDraft has the first draft of each keyword that constrains a value.
var firstDraft = map[string]int{
	"$ref": 4, "type": 4, "enum": 4, "format": 4, "allOf": 4, "anyOf": 4, "oneOf": 4, "not": 4,
	"minimum": 4, "maximum": 4, "exclusiveMinimum": 4, "exclusiveMaximum": 4, "multipleOf": 4,
	"minLength": 4, "maxLength": 4, "pattern": 4,
	"items": 4, "additionalItems": 4, "minItems": 4, "maxItems": 4, "uniqueItems": 4,
	"properties": 4, "patternProperties": 4, "additionalProperties": 4, "required": 4, "dependencies": 4, "minProperties": 4, "maxProperties": 4,
	"const": 6, "contains": 6, "propertyNames": 6,
	"if": 7, "then": 7, "else": 7,
	"dependentRequired": 2019, "dependentSchemas": 2019, "minContains": 2019, "maxContains": 2019,
	"unevaluatedItems": 2019, "unevaluatedProperties": 2019, "$recursiveRef": 2019,
	"prefixItems": 2020, "$dynamicRef": 2020,
}

// annotations are the keywords of JSON Schema and OpenAPI that are not meant to constrain a value.
var annotations = []string{
	"$schema", "$id", "id", "$anchor", "$dynamicAnchor", "$recursiveAnchor", "$vocabulary", "$comment", "$defs", "definitions",
	"title", "description", "default", "example", "examples", "deprecated", "readOnly", "writeOnly", "nullable",
	"contentEncoding", "contentMediaType", "contentSchema", "discriminator", "externalDocs", "xml",
	// These come from other tools, and are close to a keyword above.
	"name", "in", "note", "notes", "comment", "content", "enumNames", "formats", "requires",
}

// synonyms are the names that other validators have for a keyword.
var synonyms = map[string]string{
	"min": "minimum", "max": "maximum", "minvalue": "minimum", "maxvalue": "maximum", "minlen": "minLength", "maxlen": "maxLength",
	"regex": "pattern", "regexp": "pattern", "unique": "uniqueItems", "mandatory": "required",
}

// typeOfLimit has the type of the values to which a limit applies.
var typeOfLimit = map[string]string{
	"minimum": "number", "maximum": "number", "minLength": "string", "maxLength": "string", "pattern": "string", "minItems": "array", "maxItems": "array",
}

// limitsOfType has the keywords that limit the values of a type.
var limitsOfType = map[string]string{
	"number": "minimum and maximum", "string": "minLength, maxLength and pattern", "array": "minItems and maxItems, or put it under items",
}

// known has the names of all keywords by their folded form.
var known = func() map[string]string {
	names := map[string]string{}
	for _, name := range slices.Concat(annotations, slices.Collect(maps.Keys(firstDraft))) {
		names[fold(name)] = name
	}
	return names
}()

var foldedNames = slices.Sorted(maps.Keys(known))

// fold removes the differences between maxLength, max_length and max-length.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("_- $", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// Finder collects the ignored keywords of one config. It reports each kind of mistake once.
type Finder struct {
	// Private leaves the places in a schema out of the findings, because they have the names of its properties.
	Private bool
	Found   []trait.IgnoredInput

	seen map[string]bool
	// field and path locate the value that is being visited.
	field string
	path  []string
}

// InSchema checks the decoded schema that a field has.
func (f *Finder) InSchema(field string, schema any, d Dialect) {
	f.field = field
	f.visit(schema, d)
}

// InOpenAPI checks the schemas in a decoded OpenAPI or Swagger document, or in a part of one.
func (f *Finder) InOpenAPI(field string, document any, d Dialect) {
	f.field = field
	f.findSchemas(document, "", d)
}

// namedByUsers are the members of OpenAPI whose keys are not keywords.
var namedByUsers = []string{"parameters", "headers", "responses", "requestBodies", "securitySchemes", "pathItems", "variables", "mediaTypes"}

func (f *Finder) findSchemas(node any, key string, d Dialect) {
	f.eachChild(node, func(name string, child any) {
		holder, _ := child.(object)
		isMediaType := key == "mediaTypes" || (key == "content" && strings.Contains(name, "/"))
		isParameter := key == "parameters" && holder["in"] != nil && !d.BareParameters
		if isMediaType || isParameter {
			f.findMisplaced(holder, isParameter || d.MediaTypeRefs)
		}

		switch {
		case slices.Contains(namedByUsers, key):
			f.findSchemas(child, "", d)
		case name == "schema", name == "itemSchema":
			f.visit(child, d)
		case name == "schemas", name == "definitions":
			f.eachChild(child, func(_ string, schema any) { f.visit(schema, d) })
		case name != "example" && name != "examples" && !strings.HasPrefix(name, "x-"):
			f.findSchemas(child, name, d)
		}
	})
}

// findMisplaced reports the keywords of a schema that stand directly in a media type or parameter of OpenAPI 3.
func (f *Finder) findMisplaced(holder object, mayBeRef bool) {
	f.eachChild(holder, func(keyword string, value any) {
		_, isFlag := value.(bool)
		isOwn := (keyword == "required" && isFlag) || (keyword == "$ref" && mayBeRef)
		isRedundant := holder["schema"] != nil && (keyword == "type" || keyword == "format")
		if firstDraft[keyword] != 0 && !isOwn && !isRedundant {
			f.report("in a media type or parameter, a schema's keywords count only under schema", "Put them under schema.")
		}
	})
}

// eachChild calls fn for the elements of a list or the members of an object, in order, with the path set.
func (f *Finder) eachChild(node any, fn func(name string, child any)) {
	descend := func(name string, child any) {
		f.path = append(f.path, name)
		fn(name, child)
		f.path = f.path[:len(f.path)-1]
	}
	switch node := node.(type) {
	case []any:
		for i, child := range node {
			descend(strconv.Itoa(i), child)
		}
	case object:
		for _, name := range slices.Sorted(maps.Keys(node)) {
			descend(name, node[name])
		}
	}
}

// visit checks a schema, or a list of schemas, and those below it.
func (f *Finder) visit(node any, d Dialect) {
	visitChild := func(_ string, child any) { f.visit(child, d) }
	s, isSchema := node.(object)
	if !isSchema {
		f.eachChild(node, visitChild)
		return
	}

	if isNoSchema(s, len(f.path) == 0) {
		f.report("that schema has no keyword that constrains a value, so every value passes",
			`Describe members under properties, as in {"properties": {"a": {"type": "string"}}}.`)
		return
	}

	d.Draft = cmp.Or(declaredDraft(s), d.Draft)
	f.eachChild(s, func(keyword string, value any) {
		if reason, fix := whyIgnored(s, keyword, d); reason != "" {
			f.report(reason, fix)
			return
		}
		if members, _ := value.(object); keyword == "properties" && members["additionalProperties"] == false {
			f.path = append(f.path, "additionalProperties")
			f.report("under properties, additionalProperties is the name of a property", "Move it one level up.")
			f.path = f.path[:len(f.path)-1]
		}

		switch keyword {
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			f.eachChild(value, visitChild)
		case "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "contains",
			"additionalProperties", "propertyNames", "unevaluatedItems", "unevaluatedProperties":
			f.visit(value, d)
		}
	})
}

var typeNames = []any{"string", "integer", "number", "boolean", "array", "object"}

// isNoSchema reports whether s has no constraint, and looks like a sample of a value or like a list of members and their types.
// Below the root, unknown members alone do not show that.
func isNoSchema(s object, isRoot bool) bool {
	hasMember := false
	for name, value := range s {
		if firstDraft[name] != 0 {
			return false
		}
		if strings.HasPrefix(name, "x-") || slices.Contains([]string{"title", "description", "default", "example"}, name) {
			continue
		}
		_, fix := whyUnknown(name, value)
		namesType := slices.Contains(typeNames, value) && fix != "Write type."
		isUnexplained := fix == "" && !slices.Contains(annotations, name)
		hasMember = hasMember || namesType || (isRoot && isUnexplained)
	}
	return hasMember
}

var draftsByURL = map[string]int{"/draft-04/": 4, "/draft-06/": 6, "/draft-07/": 7, "/2019-09/": 2019, "/2020-12/": 2020, "json-schema.org/schema": 2020}

// declaredDraft returns the draft that $schema names, or 0.
func declaredDraft(s object) int {
	url, _ := s["$schema"].(string)
	if url == "" {
		return 0
	}
	for part, draft := range draftsByURL {
		if strings.Contains(url, part) {
			return draft
		}
	}
	return 0
}

// whyIgnored returns a clause and a fix for a member of s that has no effect, or else "".
func whyIgnored(s object, keyword string, d Dialect) (reason, fix string) {
	first, constrains := firstDraft[keyword]
	switch {
	case keyword == "nullable" && s[keyword] == true && !d.Nullable:
		return "nullable is a keyword of OpenAPI, and not of JSON Schema", `To allow null, write a type such as ["string", "null"].`
	case !constrains:
		return whyUnknown(keyword, s[keyword])
	case first > d.Draft:
		return fmt.Sprintf("draft %d has no keyword %s", d.Draft, keyword), fmt.Sprintf("Select draft %d or later.", first)
	case keyword == "additionalItems" && d.Draft == 2020:
		return "draft 2020 has no keyword additionalItems", "Write prefixItems for the first items, and items for the others."
	case s["$ref"] != nil && (d.LoneRef || d.Draft < 2019) && !slices.Contains([]string{"$ref", "type", "format"}, keyword):
		return "the keywords beside $ref have no effect in this version", "Put $ref and the other keywords into two elements of allOf."
	}
	return whyWrongType(s, keyword, d)
}

// whyUnknown explains a name that is no constraint, if it was probably meant as one.
func whyUnknown(name string, value any) (reason, fix string) {
	if strings.HasPrefix(name, "x-") || slices.Contains(annotations, name) {
		return "", ""
	}

	folded := fold(name)
	const longName = 8
	edits := 1
	if len(folded) >= longName {
		edits = 2
	}
	meant := cmp.Or(synonyms[folded], known[typo.Nearest(folded, foldedNames, edits)])
	const shortestGuess = 4 // one edit turns many short words into "if" or "not"
	if firstDraft[meant] != 0 && (len(meant) >= shortestGuess || fold(meant) == folded) {
		return fmt.Sprintf("%.40q is no keyword", name), "Write " + meant + "."
	}

	if below, _ := value.(object); meant == "" && below != nil {
		if _, hasType := below["type"].(string); hasType {
			return "a property's schema stands among the keywords", "Put it under properties."
		}
	}
	return "", ""
}

// whyWrongType explains a limit that does not apply to the only type of s, such as maxLength for an integer.
func whyWrongType(s object, keyword string, d Dialect) (reason, fix string) {
	actual, _ := s["type"].(string)
	if actual == "integer" {
		actual = "number"
	}

	wanted := typeOfLimit[keyword]
	limitsArray := d.ArrayLengths && actual == "array" && strings.HasSuffix(keyword, "Length")
	allowsAll := strings.HasPrefix(keyword, "min") && wanted != "number" && fmt.Sprint(s[keyword]) == "0"
	if wanted == "" || limitsOfType[actual] == "" || wanted == actual || limitsArray || allowsAll {
		return "", ""
	}
	return fmt.Sprintf("%s does not apply to the type %s", keyword, s["type"]), "For that type, write " + limitsOfType[actual] + "."
}

func (f *Finder) report(reason, fix string) {
	if len(f.Found) == maxFindings || f.seen[reason] {
		return
	}
	if f.seen == nil {
		f.seen = map[string]bool{}
	}
	f.seen[reason] = true

	what := "a part of " + f.field
	if !f.Private {
		what = fmt.Sprintf("%.300q in %s", "/"+strings.Join(f.path, "/"), f.field)
	}
	f.Found = append(f.Found, trait.IgnoredInput{What: what, Reason: reason, Fix: fix})
}
