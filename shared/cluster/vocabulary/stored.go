package vocabulary

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// defaultOnly is a suffix for the term of a field that may be stored with its default, but with no other value.
const defaultOnly = "?"

// partialTypes names the subschemas of partials.
var partialTypes = []string{entity.PartialRedisCE, entity.PartialRedisEE, entity.PartialModel}

// Stored returns the terms that a store can hold. Unlike Of, it includes the kinds and fields that only the
// control plane reads.
func Stored(kinds *entity.Kinds, plugins []string) Set {
	set := Set{}
	eachStored(kinds, plugins, func(term string, _ *schema.Field) { set[term] = true })
	return set
}

// eachStored calls yield for each term of Stored, with the field if the term is one.
func eachStored(kinds *entity.Kinds, plugins []string, yield func(term string, f *schema.Field)) {
	subschemas := map[string][]string{"plugins": plugins, "vaults": entity.VaultNames(), "partials": partialTypes}
	yield(groupName+extended, nil)
	yield(pluginCondition+extended, nil)
	for _, def := range kinds.All() {
		yield(def.Kind(), nil)
		eachMember(def.Kind(), storedFields(def.Schema), yield)
		for _, name := range subschemas[def.Kind()] {
			if sub, found := def.Schema.Subschema(name); found {
				yield(def.Kind()+":"+name, nil)
				eachMember(def.Kind()+":"+name, []schema.Field{*sub.Field("config")}, yield)
			}
		}
	}
}

func eachMember(term string, fields []schema.Field, yield func(string, *schema.Field)) {
	for i := range fields {
		f := &fields[i]
		switch {
		case f.Transient:
		case f.Unsupported:
			eachDefaultOnly(term+"."+f.Name, f, yield)
		default:
			yield(term+"."+f.Name, f)
			if hasExtended(term+"."+f.Name, f) {
				yield(term+"."+f.Name+extended, nil)
			}
			if mayReadClaims(term+"."+f.Name, f) {
				yield(term+"."+f.Name+withClaims, nil)
			}
			eachWithin(term+"."+f.Name, f, yield)
		}
	}
}

// eachDefaultOnly yields the terms of an unsupported field and of its members.
func eachDefaultOnly(term string, f *schema.Field, yield func(string, *schema.Field)) {
	yield(term+defaultOnly, f)
	for i := range f.Fields {
		eachDefaultOnly(term+"."+f.Fields[i].Name, &f.Fields[i], yield)
	}
}

func eachWithin(term string, f *schema.Field, yield func(string, *schema.Field)) {
	if f == nil {
		return
	}
	eachMember(term, f.Fields, yield)
	eachWithin(term, f.Elements, yield)
	eachWithin(term, f.Values, yield)
	for _, value := range slices.Concat(f.OneOf, f.OneOfExtra) {
		if !slices.Contains(f.UnsupportedValues, value) {
			yield(term+"=", nil)
			yield(fmt.Sprint(term, "=", value), nil)
		}
	}
}
