package kit

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
)

// maxDepth bounds the nesting of values that enter or leave a VM.
const maxDepth = 32

var errDeep = errors.New("the value is nested too deeply")

// converter copies values between a VM and a plugin server.
type converter struct {
	l       *glua.LState
	numbers *lua.Numbers
	// body is set for a message body, where nulls, 64-bit integers and binary parts must survive.
	body bool
}

func (c converter) toLua(v any, depth int) (glua.LValue, error) {
	if depth > maxDepth {
		return nil, errDeep
	}
	switch v := v.(type) {
	case nil:
		if c.body && depth > 0 {
			return lua.Null(), nil
		}
		return glua.LNil, nil
	case bool:
		return glua.LBool(v), nil
	case float64:
		return glua.LNumber(v), nil
	case int64:
		return glua.LNumber(v), nil
	case uint64:
		return glua.LNumber(v), nil
	case string:
		return glua.LString(v), nil
	case []any:
		t := c.l.CreateTable(len(v), 0)
		lua.MarkArray(c.l, t)
		for i, e := range v {
			if err := c.set(t, glua.LNumber(i+1), e, depth); err != nil {
				return nil, err
			}
		}
		return t, nil
	case map[string]any:
		t := c.l.CreateTable(0, len(v))
		for key, e := range v {
			if err := c.set(t, glua.LString(key), e, depth); err != nil {
				return nil, err
			}
		}
		return t, nil
	}
	return nil, fmt.Errorf("cannot convert %T to a Lua value", v)
}

func (c converter) set(t *glua.LTable, key glua.LValue, v any, depth int) error {
	value, err := c.toLua(v, depth+1)
	if err != nil {
		return err
	}
	t.RawSet(key, value)
	// Whole float64 values are exact with the encoder's 16 digits; NaN has a short text.
	if f, float := v.(float64); c.body && value.Type() == glua.LTNumber && (!float || f != math.Trunc(f)) {
		c.numbers.Remember(c.l, t, key, fmt.Sprint(v))
	}
	return nil
}

// member copies v, the value of t[key], out of the VM.
func (c converter) member(t *glua.LTable, key, v glua.LValue, depth int) (any, error) {
	if !c.body {
		return c.fromLua(v, depth+1)
	}
	if s, ok := v.(glua.LString); ok && !utf8.ValidString(string(s)) {
		return []byte(s), nil
	}
	if literal := c.numbers.Literal(t, key, v); literal != "" {
		if n, err := strconv.ParseInt(literal, 10, 64); err == nil {
			return n, nil
		}
		if n, err := strconv.ParseUint(literal, 10, 64); err == nil {
			return n, nil
		}
	}
	return c.fromLua(v, depth+1)
}

// fromLua copies a value out of a machine. Unlike goValue it keeps all keys of a table that
// is more than a list, as the captures of a path are, and refuses tables that lead back to
// themselves: there may be many ways through them.
func (c converter) fromLua(v glua.LValue, depth int) (_ any, err error) {
	t, ok := v.(*glua.LTable)
	if !ok {
		return goValue(c.l, v, 0), nil
	}
	if depth > maxDepth {
		return nil, errDeep
	}
	element := func(key, v glua.LValue) (e any) {
		if err == nil {
			e, err = c.member(t, key, v, depth)
		}
		return e
	}
	n, numbers, most := 0, 0, 0.0
	t.ForEach(func(key, _ glua.LValue) {
		if !hasMeaning(key) {
			return
		}
		n++
		if k, ok := key.(glua.LNumber); ok {
			numbers++
			if k < 1 || float64(k) != math.Trunc(float64(k)) {
				most = math.Inf(1)
			}
			most = math.Max(most, float64(k))
		}
	})
	switch {
	case (n > 0 || lua.IsArray(c.l, t)) && numbers == n && int(most) == n:
		list := make([]any, n)
		for i := range list {
			key := glua.LNumber(i + 1)
			list[i] = element(key, t.RawGet(key))
		}
		return list, err
	case numbers == 0:
		m := make(map[string]any, n)
		t.ForEach(func(key, value glua.LValue) {
			if hasMeaning(key) {
				m[key.String()] = element(key, value)
			}
		})
		return m, err
	}
	m := make(map[any]any, n)
	t.ForEach(func(key, value glua.LValue) {
		if hasMeaning(key) {
			m[goValue(c.l, key, 0)] = element(key, value)
		}
	})
	return m, err
}

// hasMeaning tells whether a key means something outside of its machine, as tables do not.
func hasMeaning(key glua.LValue) bool {
	t := key.Type()
	return t == glua.LTNumber || t == glua.LTString || t == glua.LTBool
}
