package skew

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const recordAdvice = "if the last release has it or may ignore it, add it to testdata/records.txt with the reason; otherwise add it to newRecords"

// TestEveryRecordIsDeclared reads the control plane's source for what it stores besides entities.
func TestEveryRecordIsDeclared(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/records.txt")
	if err != nil {
		t.Fatal(err)
	}

	declared := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if name, words, found := strings.Cut(line, ":"); found {
			declared[name] = append(declared[name], strings.Fields(words)...)
		}
	}

	src := parseSource(t)
	var names []string
	for pkg := range src.funcs {
		names = slices.Concat(names, src.arguments(t, pkg, "PutLocal", 0), src.arguments(t, pkg, "SetMeta", 0))
	}
	if !slices.Contains(names, stagedChangesKey) {
		t.Errorf("the source stores %q, want also %s", names, stagedChangesKey)
	}

	members := map[string][]string{}
	for _, name := range names {
		encodes, isDeclared := declared[name]
		if !isDeclared {
			t.Errorf("the record %q is stored: add it to testdata/records.txt, and to newRecords unless the last release may ignore it", name)
		}
		for _, typ := range encodes {
			src.addMembers(members, typ)
		}
	}

	for name := range declared {
		if _, isType := members[name]; !isType && !slices.Contains(names, name) {
			t.Errorf("testdata/records.txt lists %s, which is not stored", name)
		}
	}

	for typ, list := range members {
		for _, member := range list {
			raises := slices.ContainsFunc(newRecords, func(r newRecord) bool { return r.member == member })
			if !raises && !slices.Contains(declared[typ], member) {
				t.Errorf("%s: %s is stored: %s", typ, member, recordAdvice)
			}
		}
	}
}

// source holds declarations: functions by package, and the others as "package.Name".
type source struct {
	funcs  map[string][]*ast.FuncDecl
	values map[string]ast.Expr
	types  map[string]ast.Expr
}

func parseSource(t *testing.T) *source {
	t.Helper()
	s := &source{map[string][]*ast.FuncDecl{}, map[string]ast.Expr{}, map[string]ast.Expr{}}
	err := filepath.WalkDir("../../..", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && slices.Contains([]string{"node_modules", "testdata", "storetest"}, entry.Name()) {
			return fs.SkipDir
		}
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}

		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		pkg := file.Name.Name
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				s.funcs[pkg] = append(s.funcs[pkg], n)
				return false
			case *ast.TypeSpec:
				s.types[pkg+"."+n.Name.Name] = n.Type
			case *ast.ValueSpec:
				for i, value := range n.Values {
					s.values[pkg+"."+n.Names[i].Name] = value
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func calledName(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

// arguments returns the strings that a package passes to a function as one of its arguments.
func (s *source) arguments(t *testing.T, pkg, callee string, index int) (out []string) {
	for _, caller := range s.funcs[pkg] {
		if caller.Name.Name == callee {
			continue // it wraps a transaction
		}
		ast.Inspect(caller, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && calledName(call) == callee && index < len(call.Args) {
				out = append(out, s.evaluate(t, pkg, caller, call.Args[index])...)
			}
			return true
		})
	}
	return out
}

// evaluate returns the values of an expression in a function. A concatenation gives its prefix and "*".
func (s *source) evaluate(t *testing.T, pkg string, in *ast.FuncDecl, e ast.Expr) []string {
	switch e := e.(type) {
	case *ast.BasicLit:
		value, _ := strconv.Unquote(e.Value)
		return []string{value}
	case *ast.BinaryExpr:
		return []string{strings.Join(s.evaluate(t, pkg, in, e.X), "") + "*"}
	case *ast.CallExpr:
		for _, f := range s.funcs[pkg] {
			if f.Name.Name != calledName(e) {
				continue
			}
			if result, ok := f.Body.List[0].(*ast.ReturnStmt); ok {
				return s.evaluate(t, pkg, f, result.Results[0])
			}
		}
	case *ast.SelectorExpr:
		if other, ok := e.X.(*ast.Ident); ok && s.values[other.Name+"."+e.Sel.Name] != nil {
			return s.evaluate(t, other.Name, in, s.values[other.Name+"."+e.Sel.Name])
		}
	case *ast.Ident:
		var parameters []*ast.Ident
		for _, field := range in.Type.Params.List {
			parameters = append(parameters, field.Names...)
		}
		if i := slices.IndexFunc(parameters, func(p *ast.Ident) bool { return p.Name == e.Name }); i >= 0 {
			return s.arguments(t, pkg, in.Name.Name, i)
		}
		if value := s.values[pkg+"."+e.Name]; value != nil {
			return s.evaluate(t, pkg, in, value)
		}
	}

	t.Errorf("%s.%s stores a record whose name is not a constant", pkg, in.Name.Name)
	return nil
}

// addMembers adds the JSON members of a type, and of the control plane's types in it.
func (s *source) addMembers(members map[string][]string, typ string) {
	if _, seen := members[typ]; seen || s.types[typ] == nil {
		return
	}

	members[typ] = nil
	pkg, _, _ := strings.Cut(typ, ".")
	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			var tag string
			if n.Tag != nil {
				tag, _, _ = strings.Cut(reflect.StructTag(strings.Trim(n.Tag.Value, "`")).Get("json"), ",")
			}
			stored := len(n.Names) == 0 || n.Names[0].IsExported()
			if tag == "-" || !stored {
				return false
			}

			for _, name := range n.Names {
				members[typ] = append(members[typ], cmp.Or(tag, name.Name))
			}
			ast.Inspect(n.Type, visit)
			return false
		case *ast.SelectorExpr:
			s.addMembers(members, types.ExprString(n))
			return false
		case *ast.Ident:
			s.addMembers(members, pkg+"."+n.Name)
		}
		return true
	}

	ast.Inspect(s.types[typ], visit)
}
