package lua

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/base/bom"
)

// Loader finds and compiles Lua modules. Each file is read once, so that all VMs run the same
// code. It is safe for concurrent use.
type Loader struct {
	// Path and CPath are search templates in which "?" stands for the module's name. C modules cannot
	// be loaded; CPath is searched only to give a clearer error.
	Path, CPath []string
	// Bundled holds modules as NAME.lua, which take precedence over Path. It may be nil.
	Bundled fs.FS

	compiled sync.Map // *glua.FunctionProto by module name
	files    sync.Map // loadedFile by module name, for the modules that are not bundled
}

// loadedFile is where the code of a module came from.
type loadedFile struct {
	packagePath, file string
	digest            [sha256.Size]byte
}

// Reasons why a module cannot be loaded.
var (
	ErrFFI      = errors.New("LuaJIT's FFI is not supported")
	ErrCModule  = errors.New("C modules are not supported") //nolint:staticcheck // the message starts with a proper name
	ErrNoModule = errors.New("it does not come with this gateway and is not in lua_package_path")
)

// replaceableModule is bundled, but a file in Path takes precedence, because plugins had to ship their own
// copy up to version 0.8.0.
const replaceableModule = "kong.db.schema.json"

// Find returns the file of a module, or "" for a bundled one.
func (d *Loader) Find(name string) (string, error) {
	if name == "ffi" {
		return "", ErrFFI
	}
	if name == replaceableModule && d.isBundled(name) {
		return searchPath(d.Path, name), nil
	}
	if d.isBundled(name) {
		return "", nil
	}
	if file := searchPath(d.Path, name); file != "" {
		return file, nil
	}
	if file := searchPath(slices.Concat(d.CPath, sharedObjectTemplates(d.Path)), name); file != "" {
		return "", fmt.Errorf("%w (%s)", ErrCModule, file)
	}
	return "", missingModuleError(name)
}

func (d *Loader) isBundled(name string) bool {
	if d.Bundled == nil {
		return false
	}
	_, err := fs.Stat(d.Bundled, name+".lua")
	return err == nil
}

func sharedObjectTemplates(path []string) (templates []string) {
	for _, template := range path {
		templates = append(templates, strings.TrimSuffix(template, ".lua")+".so")
	}
	return templates
}

func searchPath(templates []string, name string) string {
	for _, template := range templates {
		file := strings.ReplaceAll(template, "?", strings.ReplaceAll(name, ".", "/"))
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return ""
}

// Loaded returns the sorted names of the modules that were compiled so far.
func (d *Loader) Loaded() (names []string) {
	for name := range d.compiled.Range {
		names = append(names, fmt.Sprint(name))
	}
	slices.Sort(names)
	return names
}

func (d *Loader) load(name, packagePath string) (*glua.FunctionProto, error) {
	cached, _ := d.compiled.Load(name)
	if proto, ok := cached.(*glua.FunctionProto); ok {
		return proto, nil
	}

	file, err := d.findIn(name, packagePath)
	if err != nil {
		return nil, err
	}

	var source string
	isBundled := file == ""
	if isBundled {
		var b []byte
		file = name + ".lua"
		b, err = fs.ReadFile(d.Bundled, file)
		source = string(b)
	} else {
		source, err = ReadSource(file)
	}
	if err != nil {
		return nil, fmt.Errorf("load module '%s': %w", name, err)
	}

	proto, err := compileNamed(file, source)
	if err != nil {
		return nil, fmt.Errorf("load module '%s': %w", name, err)
	}
	if !isBundled {
		d.files.Store(name, loadedFile{packagePath, file, sha256.Sum256([]byte(source))})
	}
	d.compiled.Store(name, proto)
	return proto, nil
}

// findIn is Find for a VM with the given package.path, which some plugins extend to find the libraries that they ship.
func (d *Loader) findIn(name, packagePath string) (string, error) {
	file, err := d.Find(name)
	if err == nil {
		return file, nil
	}
	if file := searchPath(strings.Split(packagePath, ";"), name); file != "" {
		return file, nil
	}
	return "", fmt.Errorf("module '%s' not found: %w", name, err)
}

// ChangedFiles returns the sorted files of the loaded modules for which a new Loader would find other code, or none.
func (d *Loader) ChangedFiles() (files []string) {
	for name, value := range d.files.Range {
		loaded := value.(loadedFile)
		file, _ := d.findIn(name.(string), loaded.packagePath) // reading "" fails
		source, err := ReadSource(file)
		if err != nil || sha256.Sum256([]byte(source)) != loaded.digest {
			files = append(files, cmp.Or(file, loaded.file))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// ReadSource reads a Lua file without its byte order mark and "#!" line, and with "\n" as its line end.
func ReadSource(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, MaxSource+1))
	if len(b) > MaxSource {
		return "", fmt.Errorf("%s is larger than %d bytes", file, MaxSource)
	}
	return lineEnds.Replace(withoutPreamble(string(b))), err
}

func withoutPreamble(source string) string {
	source = bom.Decode(source)
	if strings.HasPrefix(source, "#") {
		return "--" + source
	}
	return source
}

// Dependency is a call of require with a literal name.
type Dependency struct {
	Module string
	Line   int
	// Conditional is set for calls inside an if statement or after "and" or "or".
	Conditional bool
}

// Dependencies lists what a file requires, without running it. Calls under pcall are left out:
// the file handles their failure.
func Dependencies(file string) ([]Dependency, error) {
	source, err := ReadSource(file)
	if err != nil {
		return nil, err
	}
	return SourceDependencies(file, source)
}

// SourceDependencies is like Dependencies for source text. name identifies the source in errors.
func SourceDependencies(name, source string) (found []Dependency, err error) {
	if _, err := compileNamed(name, source); err != nil {
		return nil, err
	}

	var blocks []string
	var previous, beforePrevious token
	s := scanner{src: source, line: 1}
	for t := s.next(); t.kind != kindEnd; beforePrevious, previous, t = previous, t, s.next() {
		switch {
		case t.kind == "function" && strings.HasSuffix(beforePrevious.text, "pcall") && previous.kind == "(":
			blocks = append(blocks, "pcall")
		case t.kind == "function", t.kind == "if", t.kind == "do":
			blocks = append(blocks, t.kind)
		case t.kind == "end":
			blocks = blocks[:len(blocks)-1]
		case t.text == "require" && previous.kind != "." && previous.kind != ":" && !slices.Contains(blocks, "pcall"):
			ahead := s
			argument := ahead.next()
			if argument.kind == "(" {
				argument = ahead.next()
				if ahead.next().kind != ")" {
					continue
				}
			}
			if argument.kind == kindString {
				conditional := slices.Contains(blocks, "if") || previous.kind == "and" || previous.kind == "or"
				found = append(found, Dependency{strings.Trim(argument.text, `"'[]=`), t.line, conditional})
			}
		}
	}
	return found, nil
}
