package ops

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/local"
)

// rejection holds the members of an error response that say what was wrong.
type rejection struct {
	// Errors is declarative.Error.Lines.
	Errors []string
	// Index is that of the failed operation.
	Index  *int
	Fields map[string]any
}

func rejectionOf(err error) (r rejection) {
	if refused, ok := errors.AsType[*local.ResponseError](err); ok {
		_ = json.Unmarshal(refused.Body, &r) // other bodies say nothing
	}
	return r
}

// locateInDocument adds files and lines to an error about a declarative document. It returns others unchanged.
func locateInDocument(files *declarative.Files, err error) error {
	if lines := rejectionOf(err).Errors; len(lines) > 0 {
		return files.Invalid(lines)
	}
	return err
}

// locateInRollout is like locateInDocument for the body of POST /rollouts.
func locateInRollout(file *declarative.Files, err error) error {
	r := rejectionOf(err)
	if len(r.Errors) > 0 {
		return file.Embedded("config").Invalid(r.Errors)
	}
	var path []string
	if r.Index != nil {
		path = []string{"operations", strconv.Itoa(*r.Index + 1), "body"}
	}
	for len(r.Fields) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(r.Fields)))
		path = append(path, name)
		r.Fields, _ = r.Fields[name].(map[string]any)
	}
	if path == nil {
		return err
	}
	return fmt.Errorf("%s: %w", file.Position(path...), err)
}
