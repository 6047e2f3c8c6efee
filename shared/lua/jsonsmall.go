package lua

import (
	"strings"

	"github.com/tidwall/gjson"
	glua "github.com/yuin/gopher-lua"
)

// Limits of decodeSmall, which scans each level of nesting again.
const (
	smallJSON       = 2048
	smallContainers = 32
)

// decodeSmall is the fast path of cjson.decode for headers and token claims. It returns nil for
// documents that need the full decoder: large or invalid ones, and those with escapes.
func decodeSmall(l *glua.LState, text string, s *jsonSettings) glua.LValue {
	if len(text) > smallJSON || strings.IndexByte(text, '\\') >= 0 {
		return nil
	}
	containers := strings.Count(text, "{") + strings.Count(text, "[")
	if containers > min(smallContainers, s.decodeDepth) || !gjson.Valid(text) {
		return nil
	}
	r := RunOf(l)
	r.Work(l, len(text))
	r.Alloc(l, containers*(tableBytes+entryBytes)+strings.Count(text, ",")*entryBytes)
	return r.m.smallValue(gjson.Parse(text), s.markArrays)
}

func (m *Machine) smallValue(v gjson.Result, markArrays bool) glua.LValue {
	switch v.Type {
	case gjson.String:
		return glua.LString(v.Str)
	case gjson.Number:
		return glua.LNumber(v.Num)
	case gjson.True, gjson.False:
		return glua.LBool(v.Type == gjson.True)
	case gjson.Null:
		return nullValue
	}
	if v.IsArray() {
		t := m.main.CreateTable(smallHash, 0)
		if markArrays {
			t.Metatable = m.arrayMeta
		}
		v.ForEach(func(_, element gjson.Result) bool { t.Append(m.smallValue(element, markArrays)); return true })
		return t
	}
	t, w := m.main.CreateTable(0, 0), &m.pool.window
	w.prepare(t, glua.LNil)
	keys, positions, values := at[[]glua.LValue](t, w.keys), *at[map[glua.LValue]int](t, w.positions), *at[map[string]glua.LValue](t, w.byString)
	v.ForEach(func(name, member gjson.Result) bool {
		// RawSetString would box each key twice.
		if values[name.Str] = m.smallValue(member, markArrays); len(values) > len(*keys) {
			key := glua.LValue(glua.LString(name.Str))
			positions[key] = len(*keys)
			*keys = append(*keys, key)
		}
		return true
	})
	return t
}
