package controlplane

import (
	"bytes"
	"context"
	"errors"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/declarative"
	"github.com/sluice-gateway/sluice/shared/command"
)

// ReadDocument returns a YAML or JSON file as JSON, with decK's templates expanded. locate adds the file and
// line to a message that starts with a path in it, such as "tests[1].name: ".
func ReadDocument(ctx context.Context, path string) (document []byte, locate func(message string) string, err error) {
	file, err := declarative.ReadFile(ctx, path)
	if err != nil {
		return nil, nil, err
	}
	locate = func(message string) string {
		if located := file.Locate(message); located != message {
			return located
		}
		return path + ": " + message
	}
	return file.JSON, locate, nil
}

// LoadFiles validates declarative files and folders in a temporary store, and returns the entities for a data
// plane to build. It skips the files in except.
func LoadFiles(ctx context.Context, o Options, paths []string, except ...string) (entities []command.StoredEntity, err error) {
	files, err := declarative.ReadFiles(ctx, paths, except...)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "sluice-load-")
	if err != nil {
		return nil, err
	}
	o.Settings = o.Settings.Without("store_url").Without("audit_log").Rehearsal(dir)
	c := newWithDefaults(o)
	defer func() { err = errors.Join(err, c.Close(), os.RemoveAll(dir)) }()
	if _, _, err := c.openCatalog(ctx); err != nil {
		return nil, err
	}
	warn := func(problems any) { c.log.Warn("ignoring parts of _info", "problems", problems) }
	_, _, err = c.declarative.Whole(warn).Load(ctx, "", bytes.NewReader(files.JSON), "", false)
	if invalid, ok := errors.AsType[*declarative.Error](err); ok {
		return nil, files.Invalid(invalid.Lines)
	}
	if err != nil {
		return nil, err
	}
	return c.storedEntities(c.catalog.StreamedKinds()...)
}
