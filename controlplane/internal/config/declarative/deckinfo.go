package declarative

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// deckInfo holds decK's _info.
type deckInfo struct {
	// Selection holds select_tags, which every entity gets, default_lookup_tags and skip_consumers.
	bulk.Selection
	defaults map[string]schema.Object // by kind
	// overrides means that the plugins below a consumer group are its rate limit overrides.
	overrides bool
	// hashedPasswords means that basic-auth passwords are Kong's hashes.
	hashedPasswords bool
	// keepExistingIDs and forcedIDs are as in bulk.Declaration.
	keepExistingIDs bool
	forcedIDs       []string
}

// lookupKinds are the kinds that decK finds outside a file only through default_lookup_tags.
var lookupKinds = []string{"consumer_groups", "consumers", "partials", "routes", "services"}

// defaultsNames are the members of _info.defaults.
var defaultsNames = []string{"service", "route", "upstream", "target"}

// readDeckInfo reads _info.
func (f *flattener) readDeckInfo(v any) {
	section := f.readInfoRecord(v, docPath{"_info"}, "select_tags", "default_lookup_tags", "defaults", "skip_consumers",
		"consumer_group_policy_overrides", "skip_hash_for_basic_auth", "include_plugin_definitions", "keep_existing_ids", "force_ids")
	flag := func(name string) bool {
		return readAs[bool](f, section[name], docPath{"_info", name}, "a boolean")
	}
	f.info.overrides = flag("consumer_group_policy_overrides")
	f.info.hashedPasswords = flag("skip_hash_for_basic_auth")
	f.info.keepExistingIDs = flag("keep_existing_ids")
	f.info.forcedIDs = f.readTags(section["force_ids"], docPath{"_info", "force_ids"})
	f.info.SkipConsumers = flag("skip_consumers")
	if !f.info.SkipConsumers {
		f.rejectMisspelled(section, "skip_consumers")
	}
	if f.info.SkipConsumers && f.s.o.DBLess && f.s.ignoredInfo != nil {
		f.info.SkipConsumers = false
		f.ignoresSkipConsumers = true
		f.warn(docPath{"_info", "skip_consumers"}, "ignored with database = off, where the file is the only source of consumers")
	}
	f.info.Tags = f.readTags(section["select_tags"], docPath{"_info", "select_tags"})
	if len(f.info.Tags) == 0 {
		f.rejectMisspelled(section, "select_tags")
	}

	f.info.Lookup = map[string][]string{}
	lookup := f.readInfoRecord(section["default_lookup_tags"], docPath{"_info", "default_lookup_tags"}, lookupKinds...)
	for _, kind := range lookupKinds {
		f.info.Lookup[kind] = f.readTags(lookup[kind], docPath{"_info", "default_lookup_tags", kind})
	}

	f.info.defaults = map[string]schema.Object{}
	defaults := f.readInfoRecord(section["defaults"], docPath{"_info", "defaults"}, defaultsNames...)
	for _, name := range defaultsNames {
		f.info.defaults[name+"s"] = readAs[schema.Object](f, defaults[name], docPath{"_info", "defaults", name}, "a record")
	}
}

// readInfoRecord is readRecord, but only warns of unknown fields.
func (f *flattener) readInfoRecord(v any, at docPath, fields ...string) schema.Object {
	record := readAs[schema.Object](f, v, at, "a record")
	if unknown := unknownFields(record, fields); len(unknown) > 0 {
		f.warn(at, "ignored unknown fields: "+schema.Shorten(strings.Join(unknown, ", ")))
	}
	return record
}

// rejectMisspelled refuses a misspelled or wrongly indented field without which the document would delete more.
func (f *flattener) rejectMisspelled(section schema.Object, field string) {
	f.rejectMisspelledIn(section, docPath{"_info"}, field)
	for _, name := range sortedKeys(section) {
		if nested, ok := section[name].(schema.Object); ok {
			f.rejectMisspelledIn(nested, docPath{"_info", schema.Shorten(name)}, field)
		}
	}
}

func (f *flattener) rejectMisspelledIn(record schema.Object, at docPath, field string) {
	for _, name := range sortedKeys(record) {
		inPlace := name == field && len(at) == 1
		resembles := "select_"+name == field || settings.Nearest(strings.ToLower(name), []string{field}) != ""
		if resembles && !inPlace {
			f.addError(append(at, name), "unknown field")
		}
	}
}

// forgiveInfo passes the errors in _info to ignored, so that they do not reject the document.
func (f *flattener) forgiveInfo(ignored func(problems any)) {
	if problems := f.errs["_info"]; problems != nil {
		delete(f.errs, "_info")
		ignored(problems)
	}
}

// readAs returns v as a T. It records an error if v is neither a T nor null.
func readAs[T any](f *flattener, v any, at docPath, expected string) T {
	out, ok := v.(T)
	if !ok && v != nil {
		f.addError(at, "expected "+expected)
	}
	return out
}

func (f *flattener) readRecord(v any, at docPath, fields ...string) schema.Object {
	record := readAs[schema.Object](f, v, at, "a record")
	for _, name := range unknownFields(record, fields) {
		f.addError(append(at, schema.Shorten(name)), "unknown field")
	}
	return record
}

func unknownFields(record schema.Object, known []string) []string {
	return slices.DeleteFunc(sortedKeys(record), func(name string) bool {
		return slices.Contains(known, name) || name == "_comment" || name == "_ignore"
	})
}

func (f *flattener) readTags(v any, at docPath) (tags []string) {
	seen := map[string]bool{}
	for i, item := range readAs[[]any](f, v, at, "an array") {
		tag, _ := item.(string)
		if tag == "" {
			f.addError(append(at, i), "expected a non-empty string")
		} else if !seen[tag] {
			seen[tag] = true
			tags = append(tags, tag)
		}
	}
	return tags
}

// applyTagsAndDefaults adds the tags and defaults to an entity in place.
func (n *deckInfo) applyTagsAndDefaults(def *entity.Def, fields schema.Object) {
	fillDefaults(fields, n.defaults[def.Kind()])
	if len(n.Tags) == 0 || def.Schema.Field("tags") == nil {
		return
	}

	tags, ok := fields["tags"].([]any)
	if !ok && fields["tags"] != nil {
		return // validation rejects it
	}

	tags = slices.Clone(tags)
	has := map[string]bool{}
	for _, tag := range tags {
		if text, ok := tag.(string); ok {
			has[text] = true
		}
	}

	for _, tag := range n.Tags {
		if !has[tag] {
			tags = append(tags, tag)
		}
	}
	fields["tags"] = tags
}

// fillDefaults sets the missing or null fields of an object to their defaults.
func fillDefaults(o, defaults schema.Object) {
	for name, v := range defaults {
		child, isObject := v.(schema.Object)
		switch has := o[name].(type) {
		case nil:
			o[name] = v
		case schema.Object:
			if isObject {
				o[name] = mergeObjects(child, has)
			}
		}
	}
}
