package plugins_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

const (
	exceptionsFile = "testdata/names/exceptions.yaml"
	pluginsPath    = "github.com/sluice-gateway/sluice/shared/plugins/"
)

// nameException lets the files whose paths start with In mention Names, or every plugin if there are none.
type nameException struct {
	In    string
	Names []string
	Why   string

	used []string
}

func (e *nameException) covers(path, name string) bool {
	return strings.HasPrefix(path, e.In) && (e.Names == nil || slices.Contains(e.Names, name))
}

// Outside its folder, no code has a plugin's name, its entities' kinds or its import path.
func TestOnlyItsFolderNamesAPlugin(t *testing.T) {
	t.Parallel()
	var exceptions []*nameException
	if err := yaml.Unmarshal([]byte(readFile(t, exceptionsFile)), &exceptions); err != nil {
		t.Fatal(err)
	}

	owners := foldersByName()
	for _, path := range sourceFiles(t) {
		isInside := func(folder string) bool { return strings.HasPrefix(path, "shared/plugins/"+folder+"/") }
		for _, literal := range stringLiterals(readFile(t, "../../"+path)) {
			name := strings.Replace(literal, pluginsPath, "plugins/", 1)
			if owners[name] == nil || slices.ContainsFunc(owners[name], isInside) {
				continue
			}

			i := slices.IndexFunc(exceptions, func(e *nameException) bool { return e.covers(path, name) })
			if i < 0 {
				t.Errorf("%s names %q: declare a trait instead, or give a reason in %s", path, name, exceptionsFile)
				continue
			}
			exceptions[i].used = append(exceptions[i].used, name)
		}
	}

	for _, e := range exceptions {
		if e.In == "" || e.Why == "" {
			t.Errorf("the exception for %q needs a path and a reason", e.In)
		}
		unused := slices.DeleteFunc(e.Names, func(name string) bool { return slices.Contains(e.used, name) })
		if len(e.used) == 0 || len(unused) > 0 {
			t.Errorf("%s no longer needs its exception %v in %s", e.In, unused, exceptionsFile)
		}
	}
}

// foldersByName returns the folders that own each plugin name, entity kind and import path below shared.
func foldersByName() map[string][]string {
	owners := map[string][]string{}
	for _, p := range plugins.All {
		folder := folderOf(p.Name)
		owners[p.Name] = []string{folder}
		owners["plugins/"+folder] = []string{folder}
		for _, def := range p.Entities {
			owners[def.Kind()] = append(owners[def.Kind()], folder)
		}
	}
	return owners
}

// sourceFiles returns the product's Go files without its tests, relative to the repository.
func sourceFiles(t *testing.T) (paths []string) {
	for _, module := range []string{"controlplane", "dataplane", "deploy", "shared"} {
		err := fs.WalkDir(os.DirFS("../.."), module, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && slices.Contains([]string{"node_modules", "testdata"}, entry.Name()):
				return fs.SkipDir
			case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
				paths = append(paths, path)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

// stringLiterals returns the distinct strings of a Go file, including its import paths.
func stringLiterals(source string) (literals []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	for {
		_, kind, text := s.Scan()
		if kind == token.EOF {
			slices.Sort(literals)
			return slices.Compact(literals)
		}
		if kind == token.STRING {
			literal, _ := strconv.Unquote(text) // the file compiles
			literals = append(literals, literal)
		}
	}
}
