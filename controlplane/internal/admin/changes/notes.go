package changes

import (
	"fmt"
	"path"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// notesOf describes the record fields of a new entity, such as a plugin's config, and lists the main fields in them
// that keep their defaults. The notes quote only the schema, so they contain no secret.
func notesOf(s *schema.Schema, change store.Change) []string {
	if change.Before != nil || change.Body == nil {
		return nil
	}
	created, err := s.Decode(change.Body)
	if err != nil {
		return nil
	}
	w := noteWriter{created: created, chosen: bulk.WithoutDefaults(s, created)}
	fields := s.FieldsOf(created)
	for i := range fields {
		if fields[i].Type == schema.Record {
			w.addRecord(&fields[i], fields[i].Name)
		}
	}
	return w.notes
}

type noteWriter struct {
	// chosen is created without its defaults.
	created, chosen schema.Object
	// main has the patterns of the fields that most users need.
	main  []string
	notes []string
}

func (w *noteWriter) addRecord(record *schema.Field, at string) {
	// A nested record that nobody filled in, such as redis beside a local policy, has no main fields.
	isUsed := at == record.Name || schema.Get(w.chosen, at) != nil
	if h := record.Hints; h != nil && isUsed {
		if h.Summary != "" {
			w.notes = append(w.notes, h.Summary)
		}
		for _, pattern := range h.First {
			w.main = append(w.main, at+"."+pattern)
		}
	}

	for i := range record.Fields {
		f := &record.Fields[i]
		if f.Type == schema.Record {
			w.addRecord(f, at+"."+f.Name)
		} else if f.Description != "" {
			w.addField(f, at+"."+f.Name)
		}
	}
}

func (w *noteWriter) addField(f *schema.Field, at string) {
	isMain := slices.ContainsFunc(w.main, func(pattern string) bool {
		matches, _ := path.Match(pattern, at) // a malformed pattern matches nothing
		return matches
	})
	isDefault := f.Default != nil && schema.Get(w.created, at) != nil && schema.Get(w.chosen, at) == nil
	if !isMain || !isDefault {
		return
	}
	value, err := schema.EncodeJSON(f.Default)
	if err == nil && string(value) != "[]" {
		w.notes = append(w.notes, fmt.Sprintf("%s is %s by default: %s", at, value, f.Description))
	}
}
