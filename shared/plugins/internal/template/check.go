package template

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Check rejects templates that do not parse.
func Check(v any) error {
	text, _ := v.(string)
	var scripts []string
	_, err := Parse(text, &scripts)
	for _, script := range scripts {
		err = cmp.Or(err, checkLua(script))
	}
	if err != nil {
		return fmt.Errorf("value '%s' is not in supported format, error:%w", text, err)
	}
	return nil
}

// RunsLua reports whether a value holds a template that is evaluated as Lua code.
func RunsLua(v any) bool {
	switch v := v.(type) {
	case schema.Object:
		return RunsLua(slices.Collect(maps.Values(v)))
	case []any:
		return slices.ContainsFunc(v, RunsLua)
	case string:
		// Parse both forms: replace.uri is a template as a whole, while in a "name:value" entry only
		// the value is.
		var scripts []string
		_, value := schema.SplitEntry(v)
		for _, text := range []string{v, value} {
			_, _ = Parse(text, &scripts) // Check reports errors
		}
		return len(scripts) > 0
	}
	return false
}

// maxTemplateBytes is the maximum total size of a config's entries that contain templates.
const maxTemplateBytes = 1 << 20

// CheckSize enforces the total size limits on a config's templates before any of them is
// compiled.
func CheckSize(o schema.Object) error {
	var scripts []string
	size := 0
	for _, text := range appendTemplated(nil, o["config"]) {
		size += len(text)
		if size > maxTemplateBytes {
			return schema.Violate("config", fmt.Sprintf("templates are too large: the limit is %d bytes", maxTemplateBytes))
		}
		scripts = appendScripts(scripts, text)
	}
	if err := lua.CheckSize(scripts...); err != nil {
		return schema.Violate("config", err.Error())
	}
	return nil
}

// appendTemplated appends the strings in v that have templates.
func appendTemplated(texts []string, v any) []string {
	switch v := v.(type) {
	case schema.Object:
		for _, e := range v {
			texts = appendTemplated(texts, e)
		}
	case []any:
		for _, e := range v {
			texts = appendTemplated(texts, e)
		}
	case string:
		if HasExpression(v) {
			texts = append(texts, v)
		}
	}
	return texts
}

// appendScripts appends the expressions of a text that may be Lua code, without compiling them.
func appendScripts(scripts []string, text string) []string {
	for _, rest, found := strings.Cut(text, "$("); found; _, rest, found = strings.Cut(rest, "$(") {
		inside, after, closed := cutAtClosingParen(rest)
		if !closed { // the end of this expression is unclear (a quoted parenthesis or a syntax error), so treat all remaining ones as Lua
			return append(scripts, strings.Split(rest, "$(")...)
		}
		if _, err := (&scanner{text: rest[:len(inside)+1]}).parseExpression(); err != nil {
			scripts = append(scripts, inside)
		}
		rest = after
	}
	return scripts
}
