package declarative

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	unknownFieldSuffix = ": unknown field"
	notEnabledText     = "not enabled; add it to the 'plugins' configuration property"
	adviceForAnchors   = "; if it holds YAML anchors, move it under the key _ignore"
)

// suggestInEntity adds the likely mistake to one of Error.Lines. Error.Fields keeps Kong's texts.
func (f *flattener) suggestInEntity(line string, def *entity.Def, d errorEntity) string {
	message := strings.TrimPrefix(line, d.label())
	if strings.HasPrefix(message, "name: plugin ") {
		return suggestPlugin(f.s.o.Plugins.Bundled(), line, schema.GetString(d.given, "name"))
	}

	path, isUnknown := strings.CutSuffix(message, unknownFieldSuffix)
	if !isUnknown || def == nil {
		return line
	}
	if isExtension(path) {
		return line + adviceForAnchors
	}
	if def.Kind() == "routes" && path == "expression" {
		return line + "; it requires router_flavor = expressions"
	}

	steps := strings.Split(path, ".")
	name := steps[len(steps)-1]
	var names []string
	for _, field := range fieldsAt(def.Schema.FieldsOf(d.given), steps[:len(steps)-1]) {
		if slices.ContainsFunc(field.Fields, func(member schema.Field) bool { return member.Name == name }) {
			return line + "; did you mean to put it under '" + field.Name + "'?"
		}
		names = append(names, field.Name)
	}

	for _, child := range f.s.kinds {
		if len(steps) == 1 && f.childKind(def, child.Kind(), nil) != nil {
			names = append(names, child.Kind())
		}
	}
	return line + suggestName(name, names)
}

// addHints appends each hint about a refused entity to the line about its field, or else as a line of its own.
func (e *Error) addHints(def *entity.Def, d errorEntity) {
	for _, h := range hint.For(def.Schema, d.given, nil) {
		start := d.label() + h.Path + ": "
		if len(e.Hints) < hint.Max {
			e.Hints = append(e.Hints, start+h.Text)
		}
		i := slices.IndexFunc(e.Lines, func(line string) bool { return strings.HasPrefix(line, start) })
		if i < 0 {
			e.Lines = append(e.Lines, start+h.Text)
		} else if !strings.Contains(e.Lines[i], h.Text) {
			e.Lines[i] += "; " + h.Text
		}
	}
}

// suggestTopLevel returns the advice for an unknown top-level key, or "".
func (f *flattener) suggestTopLevel(name string) string {
	if isExtension(name) {
		return adviceForAnchors
	}
	near := suggestName(name, append(slices.Sorted(maps.Keys(f.s.names)), "_format_version", "_workspace", "_transform", "_info"))
	if near == "" && slices.Contains(f.unknownMappings, name) {
		return adviceForAnchors
	}
	return near
}

// isExtension reports whether a key is named like those under which Compose and GitLab take anchors.
func isExtension(name string) bool {
	return strings.HasPrefix(name, "x-") || strings.HasPrefix(name, ".")
}

// fieldsAt returns the members of the record at a path of field names and list indexes, or nil.
func fieldsAt(fields []schema.Field, path []string) []schema.Field {
	current := &schema.Field{Fields: fields}
	for _, step := range path {
		if current.Elements != nil {
			current = current.Elements
			continue
		}
		i := slices.IndexFunc(current.Fields, func(field schema.Field) bool { return field.Name == step })
		if i < 0 {
			return nil
		}
		current = &current.Fields[i]
	}
	return current.Fields
}

// suggestPlugin replaces the advice to change a setting if name is a misspelled or shortened plugin name.
func suggestPlugin(bundled *pluginset.Set, line, name string) string {
	start, guess, ok := strings.Cut(line, notEnabledText)
	if !ok || bundled.ByName(name) != nil {
		return line
	}
	const minPrefix = 4
	letters := strings.NewReplacer("-", "", "_", "")
	prefix := letters.Replace(strings.ToLower(name))
	for _, known := range bundled.Names() {
		if guess == "" && len(prefix) >= minPrefix && strings.HasPrefix(letters.Replace(known), prefix) {
			guess = "; did you mean '" + known + "'?"
		}
	}
	if guess == "" {
		return line
	}
	return start + "is unknown" + guess + " (A custom plugin must be installed and listed in 'plugins'.)"
}

func suggestName(name string, names []string) string {
	near := settings.Nearest(strings.ToLower(name), names)
	if near == "" || near == name {
		return ""
	}
	// Two edits turn almost any short name into another.
	const shortName = 4
	if len(name) <= shortName && !strings.HasPrefix(strings.ToLower(name), near[:1]) {
		return ""
	}
	return "; did you mean '" + near + "'?"
}
