package declarative

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/base/bom"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Files is a document that a command read from one or more files. It is not safe for concurrent use.
type Files struct {
	// JSON is the merged document, with its templates expanded.
	JSON []byte
	// Workspace is the document's _workspace, or "".
	Workspace string

	sources []*sourceFile
	merged  schema.Object
	// teams holds the same sources in the same order, by team; see OpenTeams. It is nil for one team.
	teams []*Files
}

// ListFiles replaces each folder among paths with the YAML and JSON files below it, except hidden ones.
func ListFiles(paths []string) ([]string, error) {
	var names []string
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			names = append(names, path)
			continue
		}

		before := len(names)
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}

		for _, entry := range entries {
			found, err := listEntry(path, entry)
			if err != nil {
				return nil, err
			}
			names = append(names, found...)
		}
		if len(names) == before {
			return nil, fmt.Errorf("%s: %w", path, errNoFiles)
		}
	}

	return names, nil
}

var errNoFiles = errors.New("the folder has no .yaml, .yml or .json file")

// listEntry follows symbolic links, because the entities of a skipped folder would be deleted.
func listEntry(folder string, entry fs.DirEntry) ([]string, error) {
	if strings.HasPrefix(entry.Name(), ".") {
		return nil, nil
	}
	path := filepath.Join(folder, entry.Name())
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() && !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path))) {
		return nil, nil
	}
	names, err := ListFiles([]string{path})
	if errors.Is(err, errNoFiles) {
		return nil, nil
	}
	return names, err
}

// ReadFile reads a YAML or JSON object that is not a declarative document, but may have one under "config". The
// path "-" is standard input.
func ReadFile(ctx context.Context, path string) (*Files, error) {
	return mergeFiles(ctx, []string{path}, func(sources []*sourceFile) (*Files, error) {
		files := &Files{sources: sources, merged: maps.Clone(sources[0].top)}
		if config, ok := files.merged["config"].(schema.Object); ok && files.hasYAML() {
			files.merged["config"] = sendSpellings(config)
		}
		return files, files.encodeAs(withoutSpellings(files.merged))
	})
}

// ReadFiles merges files and folders, without the files in except. Lists are concatenated, and other
// values must agree. A file that is named twice is read once.
func ReadFiles(ctx context.Context, paths []string, except ...string) (*Files, error) {
	names, err := distinctFiles(paths, except)
	if err != nil {
		return nil, err
	}
	return mergeFiles(ctx, names, mergeSources)
}

func distinctFiles(paths, except []string) ([]string, error) {
	all, err := ListFiles(paths)
	if err != nil {
		return nil, err
	}
	var names []string
	seen := map[string]bool{}
	for i, name := range slices.Concat(except, all) {
		full, err := filepath.Abs(name)
		if err != nil {
			return nil, err
		}
		if i >= len(except) && !seen[full] {
			names = append(names, name)
		}
		seen[full] = true
	}
	return names, nil
}

// mergeFunc makes one document of parsed files.
type mergeFunc func([]*sourceFile) (*Files, error)

func mergeFiles(ctx context.Context, names []string, merge mergeFunc) (*Files, error) {
	var sources []*sourceFile
	codec := spool.NewCodec()
	for _, name := range names {
		source := &sourceFile{name: name}
		if err := source.read(ctx, codec); err != nil {
			return nil, source.locateSyntaxError(err)
		}
		if err := source.repeatedError(); err != nil {
			return nil, err
		}
		sources = append(sources, source)
	}
	return merge(sources)
}

func mergeSources(sources []*sourceFile) (*Files, error) {
	files := &Files{merged: schema.Object{}}
	for _, source := range sources {
		files.sources = append(files.sources, source)
		if key := files.merge(source.top); key != "" {
			return nil, fmt.Errorf("%s: %s differs from that of the earlier files; use them separately", source.position(strings.Split(key, ".")), key)
		}
	}
	files.forceWrittenIDs()
	if slices.ContainsFunc(sources, func(s *sourceFile) bool { return s.top["_transform"] == nil }) {
		delete(files.merged, "_transform") // one file cannot state that another's passwords are plain
	}
	files.Workspace = schema.GetString(files.merged, "_workspace")
	return files, files.encode()
}

// forceWrittenIDs keeps a dump's _info.keep_existing_ids from applying to the IDs in other files.
func (f *Files) forceWrittenIDs() {
	const flag = "_info.keep_existing_ids"
	if schema.Get(f.merged, flag) != true {
		return
	}
	var ids []any
	for _, source := range f.sources {
		if schema.Get(source.top, flag) != true {
			ids = appendIDs(ids, source.top, true)
		}
	}
	if len(ids) > 0 {
		earlier, _ := schema.Get(f.merged, "_info.force_ids").([]any)
		f.merged["_info"] = mergeObjects(f.merged["_info"].(schema.Object), schema.Object{"force_ids": slices.Concat(earlier, ids)})
	}
}

// appendIDs appends the IDs of the objects in lists, at any depth. Other objects are references or configs.
func appendIDs(ids []any, v any, inList bool) []any {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			ids = appendIDs(ids, element, true)
		}
	case schema.Object:
		if !inList {
			break
		}
		if id := schema.GetString(v, "id"); id != "" {
			ids = append(ids, id)
		}
		for _, name := range sortedKeys(v) {
			ids = appendIDs(ids, v[name], false)
		}
	}
	return ids
}

func (f *Files) encode() error {
	if f.hasYAML() {
		return f.encodeAs(sendSpellings(f.merged))
	}
	return f.encodeAs(f.merged)
}

func (f *Files) encodeAs(v any) error {
	text, err := schema.EncodeJSON(v)
	f.JSON = EscapeTemplates(text)
	return err
}

func (f *Files) hasYAML() bool {
	return slices.ContainsFunc(f.sources, func(s *sourceFile) bool { return s.isYAML })
}

// SelectTags sets _info.select_tags, unless the files have other ones.
func (f *Files) SelectTags(tags []string) error {
	list := make([]any, len(tags))
	for i, tag := range tags {
		list[i] = tag
	}
	return f.setInfo("select_tags", list, "--select-tag")
}

// SkipConsumers sets _info.skip_consumers, unless the files turn it off.
func (f *Files) SkipConsumers() error { return f.setInfo("skip_consumers", true, "--skip-consumers") }

func (f *Files) setInfo(name string, value any, flag string) error {
	if key := mergeTop(f.merged, schema.Object{"_info": schema.Object{name: value}}); key != "" {
		return errors.New(f.Locate(key + ": differs from " + flag))
	}
	return f.encode()
}

// HasList reports whether the document has a list of entities, even an empty one.
func (f *Files) HasList() bool {
	for key, v := range f.merged {
		if _, isList := v.([]any); isList && !strings.HasPrefix(key, "_") {
			return true
		}
	}
	return false
}

// merge adds the top level of a file to the document. It returns the key that conflicts, if any.
func (f *Files) merge(top schema.Object) string {
	// A file must not inherit _transform, which says whether its passwords are hashed.
	if (top["_transform"] == false) != (f.sources[0].top["_transform"] == false) {
		return "_transform"
	}
	return mergeTop(f.merged, top)
}

func mergeTop(merged, top schema.Object) string {
	for _, key := range sortedKeys(top) {
		v := top[key]
		list, isList := v.([]any)
		earlier, wasList := merged[key].([]any)
		section, isSection := v.(schema.Object)

		base, wasSection := merged[key].(schema.Object)
		switch {
		case merged[key] == nil:
			merged[key] = v
		case v == nil, key == "_comment", key == "_ignore":
			// Keep the earlier value.
		case isList && wasList:
			merged[key] = append(earlier, list...)
		case isSection && wasSection:
			for _, name := range sortedKeys(section) {
				if base[name] != nil && !agree(key+"."+name, base[name], section[name]) {
					return key + "." + name
				}
			}
			merged[key] = mergeObjects(base, section)
		case !reflect.DeepEqual(merged[key], v):
			return key
		}
	}

	return ""
}

// agree reports whether two files' values at a path can be merged.
func agree(path string, a, b any) bool {
	x, isList := a.([]any)
	y, _ := b.([]any)
	if isList && path == "_info.select_tags" {
		return maps.Equal(tagSet(x), tagSet(y))
	}
	earlier, wasObject := a.(schema.Object)
	later, isObject := b.(schema.Object)
	mergesByMember := path == "_info.default_lookup_tags" || path == "_plugin_configs."+dumpMark
	if !wasObject || !isObject || !mergesByMember {
		return reflect.DeepEqual(withoutSpellings(a), withoutSpellings(b))
	}
	for kind, tags := range later {
		if earlier[kind] != nil && !reflect.DeepEqual(earlier[kind], tags) {
			return false
		}
	}
	return true
}

func tagSet(tags []any) map[string]bool {
	set := map[string]bool{}
	for _, tag := range tags {
		set[fmt.Sprint(tag)] = true
	}
	return set
}

func openFile(name string) (*os.File, error) {
	if name == "-" {
		return os.Stdin, nil
	}
	return os.Open(name)
}

func closeFile(file *os.File) {
	if file != nil && file != os.Stdin {
		_ = file.Close()
	}
}

func (s *sourceFile) read(ctx context.Context, codec *spool.Codec) error {
	file, err := openFile(s.name)
	if err != nil {
		return err
	}
	defer closeFile(file)
	if err := s.load(file); err != nil {
		return err
	}
	return s.parse(ctx, codec)
}

// load reads the text and expands its templates.
func (s *sourceFile) load(in io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(bom.NewReader(in), maxRenderedBytes+1))
	if err != nil {
		return err
	}
	if len(text) > maxRenderedBytes {
		return errors.New("a file may have up to 1 GiB")
	}
	s.unexpanded = text
	s.rendering, err = render(text)
	return err
}

func (s *sourceFile) parse(ctx context.Context, codec *spool.Codec) (err error) {
	sp := splitter{
		source:       &documentSource{ctx: ctx, r: bytes.NewReader(s.text)},
		isKind:       mayBeLongList,
		kindsUnknown: true,
		codec:        codec,
		onLarge:      func() {},
	}
	s.top, err = sp.readText(sp.source)
	if err != nil {
		return err
	}
	s.repeated = sp.source.repeated
	s.isYAML = sp.source.isYAML

	liftDumpMark(s.top)
	fieldReader{isYAML: s.isYAML}.readMeta(s.top)
	if version, unquoted := schema.Float(s.top["_format_version"]); unquoted {
		s.top["_format_version"] = fmt.Sprintf("%.1f", version)
	}
	return decodeLists(s.top)
}

// mayBeLongList stands in for the gateway's kinds, which a client does not know. Other nested lists are parsed at once.
func mayBeLongList(name string) bool {
	return strings.HasSuffix(name, "_credentials") || slices.Contains([]string{
		"services", "routes", "consumers", "plugins", "upstreams", "targets", "certificates", "snis", "acls", "jwt_secrets", kindMembers,
	}, name)
}

// decodeLists replaces each *spooledList in and below an object with its elements.
func decodeLists(o schema.Object) error {
	for key, v := range o {
		if _, spooled := v.(*spooledList); !spooled {
			continue
		}
		items := []any{}
		err := eachItem(v, func(_ int, item any) error {
			items = append(items, item)
			child, _ := item.(schema.Object)
			return decodeLists(child)
		})
		if err != nil {
			return err
		}
		o[key] = items
	}
	return nil
}
