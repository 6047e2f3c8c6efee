package condition

import (
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// namespaces are the first components of field names.
var namespaces = []string{"http", "net", "route", "service", "consumer", "consumer_group", "kong", "principal", "plugins", "access_token"}

// bindFields replaces each use of a field, such as http.headers.x_foo, with a CEL variable of its own,
// and returns the variables by name. Header, query and plugin names cannot be declared in advance.
// Binding them gives each one a type, and lets evaluation read only the ones that are used.
//
// a.b and a["b"] become the same variable, as do has(a.b) and "b" in a.
func bindFields(root ast.Expr) (fields map[string]variable, err error) {
	fields = map[string]variable{}
	factory := ast.NewExprFactory()
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if err != nil {
			return
		}
		if e.Kind() == ast.ComprehensionKind && slices.Contains(namespaces, e.AsComprehension().IterVar()) {
			err = fmt.Errorf("the variable %s hides the fields of that name", e.AsComprehension().IterVar())
		}

		path, test := presenceTest(e)
		if !test {
			path = pathOf(e)
		}
		if len(path) == 0 || !slices.Contains(namespaces, path[0]) {
			return
		}

		name := strings.Join(path, ".")
		f, ok := lookupField(path)
		if !ok {
			if !startsWithField(path) {
				err = fmt.Errorf("unknown field %q", name)
			}
			return
		}

		var claims []string
		if claim, isClaim := claimAt(path); isClaim {
			claims = []string{claim}
			if len(path) == 3 {
				name = claimVariable(claim)
			}
		}
		if test {
			name = "has(" + name + ")"
			f = f.presenceField()
		}
		if _, seen := fields[name]; !seen {
			fields[name] = variable{f, len(fields), claims}
		}
		e.SetKindCase(factory.NewIdent(e.ID(), name))
	}))
	return fields, err
}

func startsWithField(path []string) bool {
	for n := 1; n < len(path); n++ {
		if _, ok := lookupField(path[:n]); ok {
			return true
		}
	}
	return false
}

// pathOf returns the names in a.b["c"], or nil for any other expression.
func pathOf(e ast.Expr) []string {
	switch {
	case e.Kind() == ast.IdentKind:
		return []string{e.AsIdent()}
	case e.Kind() == ast.SelectKind && !e.AsSelect().IsTestOnly():
		return memberPath(e.AsSelect().Operand(), e.AsSelect().FieldName())
	case e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.Index:
		if key, ok := stringLiteral(e.AsCall().Args()[1]); ok {
			return memberPath(e.AsCall().Args()[0], key)
		}
	}
	return nil
}

func memberPath(operand ast.Expr, name string) []string {
	if path := pathOf(operand); path != nil {
		return append(path, name)
	}
	return nil
}

// presenceTest returns the path a.b if e has the form has(a.b) or "b" in a.
func presenceTest(e ast.Expr) (path []string, ok bool) {
	switch {
	case e.Kind() == ast.SelectKind && e.AsSelect().IsTestOnly():
		path = memberPath(e.AsSelect().Operand(), e.AsSelect().FieldName())
	case e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.In:
		if key, ok := stringLiteral(e.AsCall().Args()[0]); ok {
			path = memberPath(e.AsCall().Args()[1], key)
		}
	}
	return path, path != nil
}

func stringLiteral(e ast.Expr) (string, bool) {
	if e.Kind() != ast.LiteralKind {
		return "", false
	}
	s, ok := e.AsLiteral().(types.String)
	return string(s), ok
}

// presenceField returns a boolean field that is true if f has a value.
func (f field) presenceField() field {
	return field{cel.BoolType, func(in *input) ref.Val {
		v := f.get(in)
		if isError(v, pdk.ErrNoCountryData) || isError(v, ErrBeforeLogin) {
			return v
		}
		return types.Bool(v != types.NullValue && !isError(v, errNoKey))
	}}
}
