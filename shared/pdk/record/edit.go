package record

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// builtinFields are the top-level fields of a log entry. An edit of any other field only adds to the
// entry.
var builtinFields = map[string]bool{
	"request": true, "upstream_uri": true, "upstream_status": true, "response": true, "latencies": true, "tries": true,
	"authenticated_entity": true, "route": true, "service": true, "consumer": true, "client_ip": true, "started_at": true,
	"source": true, "workspace": true, "workspace_name": true, "sluice_revision": true, "session": true, "upstream": true,
	"sluice_country": true,
}

// applyEdits applies edits to the log entry in b[from:].
func applyEdits(b []byte, from int, edits []pdk.LogEdit) []byte {
	if out, ok := appendNewFields(b, edits); ok {
		return out
	}
	var root map[string]any
	d := json.NewDecoder(bytes.NewReader(b[from:]))
	d.UseNumber()
	if err := d.Decode(&root); err != nil {
		return b // unreachable: the entry is valid JSON
	}
	for i := range edits {
		applyEdit(root, &edits[i])
	}
	return appendValue(b[:from], root, 0)
}

// appendNewFields is the fast path for edits that only add new top-level fields, or consecutive members
// of one new object. For any other edits it returns false.
func appendNewFields(b []byte, edits []pdk.LogEdit) ([]byte, bool) {
	for i := range edits {
		top, rest, _ := strings.Cut(edits[i].Key, ".")
		if builtinFields[top] || top == "" || strings.Contains(rest, ".") {
			return b, false
		}
		deletes := edits[i].IsAny && edits[i].Value == nil
		if edits[i].Mode != pdk.LogSet || deletes {
			return b, false
		}
		for j := range i {
			before, part, _ := strings.Cut(edits[j].Key, ".")
			if before != top {
				continue
			}
			overlaps := part == rest || part == "" || rest == ""
			if overlaps || !allEditsUnderField(edits[j+1:i], top) {
				return b, false
			}
		}
	}

	b = b[:len(b)-1]
	inside := ""
	for i := range edits {
		top, rest, _ := strings.Cut(edits[i].Key, ".")
		if inside != "" && inside != top {
			b = append(b, '}')
			inside = ""
		}

		b = append(b, ',')
		if rest != "" && inside == "" {
			b = append(AppendString(b, top), `:{`...)
			inside = top
		}
		name := top
		if rest != "" {
			name = rest
		}

		b = append(AppendString(b, name), ':')
		if edits[i].IsAny {
			b = appendValue(b, edits[i].Value, 0)
		} else {
			b = AppendString(b, edits[i].Text)
		}
	}

	if inside != "" {
		b = append(b, '}')
	}
	return append(b, '}'), true
}

// allEditsUnderField reports whether all edits belong to the top-level field top.
func allEditsUnderField(edits []pdk.LogEdit, top string) bool {
	for i := range edits {
		if t, _, _ := strings.Cut(edits[i].Key, "."); t != top {
			return false
		}
	}
	return true
}

// applyEdit applies one edit as Kong's serializer does. If the path leads through a value that is not
// an object, the edit is ignored, whereas Kong aborts the log phase.
func applyEdit(root map[string]any, e *pdk.LogEdit) {
	node := root
	parts := strings.Split(e.Key, ".")
	for _, part := range parts[:len(parts)-1] {
		next, exists := node[part]
		if !exists {
			if e.Mode == pdk.LogReplace {
				return
			}
			next = map[string]any{}
			node[part] = next
		}
		object, ok := next.(map[string]any)
		if !ok {
			return
		}
		node = object
	}

	last := parts[len(parts)-1]
	_, exists := node[last]
	if e.Mode == pdk.LogAdd && exists {
		return
	}
	if e.Mode == pdk.LogReplace && !exists {
		return
	}

	switch {
	case !e.IsAny:
		node[last] = e.Text
	case e.Value == nil:
		delete(node, last)
	default:
		node[last] = e.Value
	}
}

// maxDepth bounds the nesting of values that plugins set.
const maxDepth = 32

func appendValue(b []byte, v any, depth int) []byte {
	if depth > maxDepth {
		return append(b, "null"...)
	}

	switch v := v.(type) {
	case string:
		return AppendString(b, v)
	case bool:
		return strconv.AppendBool(b, v)
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case int64:
		return strconv.AppendInt(b, v, 10)
	case uint64:
		return strconv.AppendUint(b, v, 10)
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return append(b, "null"...)
		}
		if v == math.Trunc(v) && math.Abs(v) < 1e15 {
			return strconv.AppendInt(b, int64(v), 10)
		}
		return strconv.AppendFloat(b, v, 'g', 14, 64)
	case json.Number:
		return append(b, v...)
	case map[string]any:
		b = append(b, '{')
		for i, k := range slices.Sorted(maps.Keys(v)) {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(AppendString(b, k), ':')
			b = appendValue(b, v[k], depth+1)
		}
		return append(b, '}')
	case []any:
		b = append(b, '[')
		for i, e := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(b, e, depth+1)
		}
		return append(b, ']')
	}
	return append(b, "null"...)
}
