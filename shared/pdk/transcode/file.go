// Package transcode is for plugins that let clients without gRPC call gRPC services. It turns
// JSON into messages and back, by .proto files on the node. It owns the files, which are read
// again when they change, the forms that Kong gives values in JSON, and the frames that messages
// travel in. It refuses to know which requests stand for which methods.
package transcode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/hashicorp/go-hclog"
	// The annotations that say which HTTP requests stand for a method, and others of Google's.
	_ "google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// look is how often files are looked at for changes.
	look = 10 * time.Second
	// maxFile and maxAll bound what is read, in bytes: a config may name any file.
	maxFile, maxAll = 4 << 20, 32 << 20
	// patience bounds the reading of all files.
	patience = 30 * time.Second
)

// includes are where Kong looks for what a file imports, beside the folder of the file.
var includes = []string{".", "/usr/local/kong/include", "/usr/local/opt/protobuf/include", "/usr/include"}

// File is a .proto file on the node, as T. It is safe for concurrent use.
type File[T any] struct {
	path string
	of   func(methods []protoreflect.MethodDescriptor) T
	log  hclog.Logger

	mu  sync.Mutex // held while files are read
	now atomic.Pointer[state[T]]
}

// state is what came of reading files.
type state[T any] struct {
	made T
	err  error
	// seen are the files that were looked for, also those that are not there.
	seen []stamp
}

// stamp tells whether a file is as it was; one that is not there has none.
type stamp struct {
	path string
	size int64
	time time.Time
}

// Open returns the file. When it was read, of makes something of the methods of all services in
// it and in what it imports publicly. It is read in the background, and again when it
// changes. What is wrong with it is logged, and is what Get returns; it is no reason to refuse
// a config, for nodes may differ.
func Open[T any](env pdk.Env, path string, of func(methods []protoreflect.MethodDescriptor) T) *File[T] {
	f, _ := env.Shared(path, func() any { return &File[T]{path: path, of: of, log: env.Logger()} }).(*File[T])
	env.Go(func(context.Context) { _, _ = f.Get() })
	env.Every(look, func(context.Context) { f.refresh() })
	return f
}

// Get returns what was made of the file, or why there is nothing.
func (f *File[T]) Get() (T, error) {
	s := f.now.Load()
	if s == nil {
		s = f.read(nil)
	}
	return s.made, s.err
}

// refresh reads the file again if something has changed.
func (f *File[T]) refresh() {
	if s := f.now.Load(); s != nil && slices.ContainsFunc(s.seen, func(old stamp) bool { return stampOf(old.path) != old }) {
		f.read(s)
	}
}

// read reads the file unless somebody else has done so since old.
func (f *File[T]) read(old *state[T]) *state[T] {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.now.Load(); s != old {
		return s
	}
	s := new(state[T])
	r := &reader{dir: filepath.Dir(f.path), root: f.path}
	methods, err := r.compile()
	r.mu.Lock()
	s.seen = slices.Clone(r.seen) // the compiler may still be at it when it has failed
	r.mu.Unlock()
	switch {
	case err == nil:
		s.made = f.of(methods)
		f.log.Info("proto file loaded", "path", f.path, "methods", len(methods))
	case old != nil && old.err == nil:
		s.made = old.made
		f.log.Error("changed proto file is invalid; keeping the previous version", "path", f.path, "error", err)
	default:
		s.err = fmt.Errorf("read proto file: %w", err)
		f.log.Error("proto file cannot be used", "path", f.path, "error", err)
	}
	f.now.Store(s)
	return s
}

func stampOf(path string) stamp {
	info, err := os.Stat(path)
	if err != nil {
		return stamp{path: path}
	}
	return stamp{path, info.Size(), info.ModTime()}
}

// reader finds and compiles a file and what it imports. Files that are part of protobuf, and
// Google's annotations, are built in and come first.
type reader struct {
	dir, root string

	mu   sync.Mutex
	seen []stamp
	read int
}

func (r *reader) compile() ([]protoreflect.MethodDescriptor, error) {
	ctx, stop := context.WithTimeout(context.Background(), patience)
	defer stop()
	name := filepath.Base(r.root)
	c := protocompile.Compiler{Resolver: protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		if path == name {
			return r.source(r.candidates(r.root))
		}
		if strings.HasPrefix(path, "google/") {
			if d, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
				return protocompile.SearchResult{Desc: d}, nil
			}
		}
		return r.source(append([]string{filepath.Join(r.dir, path)}, r.candidates(path)...))
	})}
	files, err := c.Compile(ctx, name)
	if err != nil {
		return nil, err
	}
	return methodsOf(files[0], map[string]bool{}), nil
}

// candidates are where a file may be: a relative path is looked for in several places.
func (r *reader) candidates(path string) (out []string) {
	if filepath.IsAbs(path) {
		return []string{path}
	}
	for _, dir := range includes {
		out = append(out, filepath.Join(dir, path))
	}
	return out
}

// source reads the first file of a list that is there.
func (r *reader) source(paths []string) (found protocompile.SearchResult, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, path := range paths {
		r.seen = append(r.seen, stampOf(path))
		info, err := os.Stat(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		switch {
		case err != nil:
			return found, err
		case !info.Mode().IsRegular():
			return found, fmt.Errorf("%s is not a regular file", path)
		case r.read >= maxAll:
			return found, fmt.Errorf("imports exceed %d bytes", maxAll)
		}
		data, err := readSome(path)
		r.read += len(data)
		return protocompile.SearchResult{Source: bytes.NewReader(data)}, err
	}
	return found, fmt.Errorf("%s: %w", paths[0], os.ErrNotExist)
}

func readSome(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(data) > maxFile {
		err = fmt.Errorf("%s has more than %d bytes", path, maxFile)
	}
	return data, err
}

// methodsOf lists the methods of a file and of what it imports publicly.
func methodsOf(f protoreflect.FileDescriptor, done map[string]bool) (out []protoreflect.MethodDescriptor) {
	if done[f.Path()] {
		return nil
	}
	done[f.Path()] = true
	imports := f.Imports()
	for i := range imports.Len() {
		if d := imports.Get(i); d.IsPublic {
			out = append(out, methodsOf(d.FileDescriptor, done)...)
		}
	}
	services := f.Services()
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for j := range methods.Len() {
			out = append(out, methods.Get(j))
		}
	}
	return out
}

// Path is the path by which a method is called.
func Path(m protoreflect.MethodDescriptor) string {
	return "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
}
