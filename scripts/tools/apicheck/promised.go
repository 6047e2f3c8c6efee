package main

import (
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// promisedNames returns, by import path, the top-level names that a program can use if it imports only the roots.
// It leaves out other projects' packages, and internal ones.
func promisedNames(roots []*packages.Package) map[string]map[string]bool {
	w := walker{names: map[string]map[string]bool{}}
	for p := range packages.Postorder(roots) {
		isOwn := p.Module != nil && p.Module.Main
		if isOwn && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			w.names[p.PkgPath] = map[string]bool{}
		}
	}

	for _, root := range roots {
		scope := root.Types.Scope()
		for _, name := range scope.Names() {
			if object := scope.Lookup(name); object.Exported() {
				w.add(object)
				w.walk(object.Type())
			}
		}
	}

	for path, names := range w.names {
		if len(names) == 0 {
			delete(w.names, path)
		}
	}
	return w.names
}

// walker collects the named types that other types expose.
type walker struct {
	// names has an entry for each package that counts.
	names map[string]map[string]bool
	// visited ends the walk of a type that refers to itself.
	visited []*types.TypeName
}

// add records a top-level name, and reports whether its package counts.
func (w *walker) add(object types.Object) bool {
	if object.Pkg() == nil { // such as error
		return false
	}
	names := w.names[object.Pkg().Path()]
	if names != nil {
		names[object.Name()] = true
	}
	return names != nil
}

func (w *walker) walk(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		w.walkNamed(t)
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				w.walk(field.Type())
			}
		}
	case *types.Interface:
		for method := range t.Methods() {
			w.walkMethod(method)
		}
	case *types.Signature:
		w.walk(t.Params())
		w.walk(t.Results())
	case *types.Tuple:
		for variable := range t.Variables() {
			w.walk(variable.Type())
		}
	case *types.Map:
		w.walk(t.Key())
		w.walk(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.walk(t.Elem())
	}
}

func (w *walker) walkNamed(t *types.Named) {
	for argument := range t.TypeArgs().Types() {
		w.walk(argument)
	}
	if slices.Contains(w.visited, t.Obj()) || !w.add(t.Obj()) {
		return
	}

	w.visited = append(w.visited, t.Obj())
	w.walk(t.Underlying())
	for method := range t.Methods() {
		w.walkMethod(method)
	}
}

func (w *walker) walkMethod(method *types.Func) {
	if method.Exported() {
		w.walk(method.Type())
	}
}
