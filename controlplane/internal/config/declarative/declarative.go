// Package declarative imports and exports the whole configuration as one document in Kong's declarative
// format. It supports versions 1.1, 2.1 and 3.0, JSON and YAML, nested and top-level children, and
// references by ID or name. It owns the format and the structure of its errors. Validating and storing
// entities is left to package catalog.
package declarative

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Catalog is the part of catalog.Catalog that this package uses.
type Catalog interface {
	In(workspace string) catalog.API
	Workspace(ctx context.Context, nameOrID string) (id, name string, err error)
	Declare(ctx context.Context, d bulk.Declaration) (bulk.DeclareResult, error)
	Preview(ctx context.Context, d bulk.Declaration) (*bulk.Preview, error)
	Dump(ctx context.Context, workspace string, o bulk.DumpOptions) (*bulk.Dump, error)
	ExpiresAt(kind, id string) (any, error)
}

// Options configures a Service.
type Options struct {
	Catalog Catalog
	Kinds   *entity.Kinds
	Plugins *pluginset.Set
	// DBLess means that documents are the only source of the configuration, so merging is not allowed.
	DBLess bool
	// DBLessIsImplied means that no operator has chosen DB-less mode: only the startup file implies it.
	DBLessIsImplied bool
	// Accept is bulk.Declaration.Accept for each document.
	Accept bulk.Acceptor
	// Logger may be nil.
	Logger hclog.Logger
}

// Service loads and exports documents. It is safe for concurrent use.
type Service struct {
	o     Options
	kinds []*entity.Def // kinds that a document may contain
	names map[string]*entity.Def
	codec *spool.Codec
	// keep is Migration.Keep; nil outside a migration.
	keep func(kind string, entity schema.Object) bool
	// defined is Migration.Defined.
	defined func(*pluginset.Set, *entity.Kinds)
	// ignoredInfo is nil except in the result of Whole.
	ignoredInfo func(problems any)
}

// New returns a Service.
func New(o Options) *Service {
	s := &Service{o: o, codec: spool.NewCodec()}
	s.setKinds(o.Kinds)
	return s
}

func (s *Service) setKinds(kinds *entity.Kinds) {
	s.o.Kinds = kinds
	s.kinds = nil
	s.names = map[string]*entity.Def{}
	for _, def := range kinds.All() {
		if def.Hidden || def.Schema.NotExported {
			continue
		}
		s.kinds = append(s.kinds, def)
		s.names[def.Kind()] = def
	}
}

// Whole returns a Service for documents that are a workspace's whole configuration. Their select_tags only
// tag the entities, so that a changed tag leaves nothing behind. Mistakes in _info are then harmless, and
// are passed to ignored.
func (s *Service) Whole(ignored func(problems any)) *Service {
	whole := *s
	whole.ignoredInfo = ignored
	return &whole
}

// defaultWorkspace is the workspace for documents that name none.
const defaultWorkspace = "default"

// Load replaces the configuration of a workspace with a document, and returns the entities by kind and
// ID. JSON and YAML are detected from the content; the content type is ignored. A document with
// _info.select_tags replaces and returns only the entities that have those tags.
//
// The target is the named workspace, or else the document's _workspace, which is created if it is
// missing, or else the default workspace. Other workspaces are unchanged. A rejected document returns
// an *Error and changes nothing. If flatten is set, the error lists the problems per entity.
func (s *Service) Load(ctx context.Context, workspace string, document io.Reader, _ string, flatten bool) (any, store.Position, error) {
	var out bulk.DeclareResult
	f, err := s.parseAndDeclare(ctx, document, declareOptions{workspace: workspace, flatten: flatten}, func(d bulk.Declaration) (err error) {
		out, err = s.o.Catalog.Declare(ctx, d)
		return err
	})
	p := out.Position
	if err != nil {
		return nil, p, err
	}

	l := &loadResult{ctx: ctx, in: taggedLists{s.o.Catalog.In(out.Workspace), f.info.Tags}}
	for _, kind := range f.kinds {
		l.kinds = append(l.kinds, s.names[kind])
	}

	slices.SortFunc(l.kinds, func(a, b *entity.Def) int { return strings.Compare(a.Kind(), b.Kind()) })
	if f.count > maxBufferedEntities {
		return l, p, nil
	}

	result, err := l.all()
	return result, p, err
}

// Merge is like Load, but only overwrites entities with the same ID or name and keeps all others.
func (s *Service) Merge(ctx context.Context, workspace string, document io.Reader, flatten bool) (out bulk.DeclareResult, err error) {
	if s.o.DBLess {
		return out, ErrMergeUnsupported
	}
	o := declareOptions{workspace: workspace, merge: true, flatten: flatten}
	_, err = s.parseAndDeclare(ctx, document, o, func(d bulk.Declaration) (err error) {
		out, err = s.o.Catalog.Declare(ctx, d)
		return err
	})
	return out, err
}

// ErrMergeUnsupported rejects a merge in DB-less mode, where it would be lost on restart.
var ErrMergeUnsupported = &reject.Error{
	Code:    reject.CodeUnsupported,
	Name:    "operation unsupported",
	Message: "cannot merge into the configuration when not using a database: put it into the declarative configuration, and load that",
}

// ErrSkipsConsumers refuses a startup file that has _info.skip_consumers, if the file only implies DB-less mode. That mode
// ignores the field, and so would delete the consumers that it protects.
var ErrSkipsConsumers = errors.New("_info.skip_consumers leaves the consumers to the Admin API, but a startup file makes that read-only")

// Preview returns what Load or Merge would change, and returns the same errors.
func (s *Service) Preview(ctx context.Context, workspace string, document io.Reader, merge, flatten bool) (*bulk.Preview, error) {
	if merge && s.o.DBLess {
		return nil, ErrMergeUnsupported
	}
	var out *bulk.Preview
	o := declareOptions{workspace: workspace, merge: merge, flatten: flatten}
	_, err := s.parseAndDeclare(ctx, document, o, func(d bulk.Declaration) (err error) {
		out, err = s.o.Catalog.Preview(ctx, d)
		return err
	})
	return out, err
}

type declareOptions struct {
	// workspace is the workspace that the caller has selected, or "".
	workspace string
	// merge keeps the stored entities that the document lacks.
	merge bool
	// flatten lists the entities' errors as with flatten_errors.
	flatten bool
}

// parseAndDeclare parses a document, passes its content to declare, and converts a rejection to an *Error.
func (s *Service) parseAndDeclare(ctx context.Context, document io.Reader, o declareOptions, declare func(bulk.Declaration) error) (*flattener, error) {
	end := func() {}
	defer func() { end() }()

	sp := splitter{
		source:  &documentSource{ctx: ctx, r: document},
		isKind:  func(name string) bool { return s.names[name] != nil },
		codec:   s.codec,
		onLarge: sync.OnceFunc(func() { end = lowerGCPercent() }),
	}
	_, sp.verbatim = document.(verbatim)

	top, err := sp.read()
	var f *flattener
	if err == nil {
		f, err = s.flatten(top, sp.source) //nolint:contextcheck,nolintlint // the source has the context
	}
	if cause, ok := errors.AsType[parseError](err); ok {
		return nil, newError(schema.Object{"error": "failed parsing declarative configuration: " + schema.Shorten(cause.Error())})
	}
	if err != nil {
		return nil, fmt.Errorf("read document: %w", err)
	}
	if f.ignoresSkipConsumers && s.o.DBLessIsImplied && bulk.IsStartupFile(ctx) {
		return nil, ErrSkipsConsumers
	}

	selection := f.info.Selection
	if s.ignoredInfo != nil {
		selection = bulk.Selection{SkipConsumers: selection.SkipConsumers}
		f.forgiveInfo(s.ignoredInfo)
	}
	declaration := bulk.Declaration{
		Workspace:       f.targetWorkspace(top, o.workspace),
		Entities:        f,
		Stored:          top["_transform"] == false,
		Sole:            s.o.DBLess,
		Merge:           o.merge,
		Selection:       selection,
		Migration:       s.keep != nil,
		InventedIDs:     f.inventedIDs,
		Parents:         f.parents,
		Contradictions:  f.contradictions,
		Warn:            f.warnOfEntity,
		KeepExistingIDs: f.info.keepExistingIDs,
		ForcedIDs:       f.info.forcedIDs,
		Accept:          s.o.Accept,
	}

	if f.errorCount > schema.MaxErrors {
		return nil, f.buildError(nil, o.flatten)
	}
	if f.sampler.isErrorListFull() {
		return nil, f.buildError(&f.sampler.rejected, o.flatten)
	}

	if len(f.errs) > 0 {
		_, err = s.o.Catalog.Preview(ctx, declaration) // collect the entity errors too
	} else {
		err = declare(declaration)
	}
	if rejected, ok := errors.AsType[*bulk.ReplaceError](err); ok || len(f.errs) > 0 {
		return nil, f.buildError(rejected, o.flatten)
	}
	_, isOfEntity := errors.AsType[*store.EntityError](err)
	if v, ok := errors.AsType[*schema.Violation](err); ok && !isOfEntity {
		return nil, newError(schema.Object{"_workspace": v.Fields["name"]})
	}
	return f, f.locateRefusal(ctx, err)
}

// targetWorkspace returns the name of the workspace that a document targets.
func (f *flattener) targetWorkspace(top schema.Object, requested string) string {
	name, ok := top["_workspace"].(string)
	switch {
	case top["_workspace"] == nil || (ok && name == ""):
		name = requested
	case !ok:
		f.errs["_workspace"] = "expected a string"
	case requested != "" && requested != name:
		f.errs["_workspace"] = "expected " + requested + ", the requested workspace"
	}
	if name == "" {
		return defaultWorkspace
	}
	return name
}

// metaKeys are the top-level keys that are not entity kinds, and the runtime data in Kong's dumps,
// which is ignored.
var metaKeys = []string{
	"_format_version", "_transform", "_comment", "_ignore", "_plugin_configs", "_info", "_konnect", "_workspace", keyPartialLinks,
	"parameters", "sessions", "oauth2_authorization_codes",
}

func isMetaKey(name string) bool { return slices.Contains(metaKeys, name) }
