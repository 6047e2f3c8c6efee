package controlplane

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/process/command"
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
// plane to build. It skips the files in except, and logs warnings and problems.
func LoadFiles(ctx context.Context, o Options, paths []string, except ...string) (entities []command.StoredEntity, err error) {
	in, err := declarative.OpenTeams(ctx, paths, except...)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	err = o.withEmptyCatalog(ctx, func(c *ControlPlane) error {
		if err := c.replaceWith(ctx, in, ""); err != nil {
			return err
		}
		entities, err = c.storedEntities(c.catalog.StreamedKinds()...)
		return errors.Join(err, c.problems.LogConfiguration(ctx))
	})
	return entities, err
}

// replaceWith loads a whole configuration and logs its warnings. Each warning and error starts with prefix.
func (c *ControlPlane) replaceWith(ctx context.Context, in *declarative.Input, prefix string) error {
	v, err := verdict.OfInput(ctx, in, nil, c.declarative.Replace)
	if err != nil {
		return fmt.Errorf("%s%w", prefix, err)
	}
	v.Locate(ctx, in)
	for _, line := range v.Warnings {
		c.log.Warn(prefix + line)
	}
	var errs []error
	for _, line := range v.Errors {
		errs = append(errs, errors.New(prefix+line))
	}
	return errors.Join(errs...)
}
