package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// Validate checks a declarative file by loading it into a temporary control plane.
func Validate(ctx context.Context, o Options, environ []string, file string) (err error) {
	s := o.Settings
	prefix, err := os.MkdirTemp("", "sluice-parse-")
	if err != nil {
		return fmt.Errorf("config parse: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(prefix)) }()
	// Without clearing store_url, the file would replace the shared configuration.
	args := []string{"--prefix=" + prefix, "--store_url=", "--declarative_config=" + file}
	if s.File() != "" {
		args = append(args, "--conf="+s.File())
	}
	for _, k := range settings.Keys(settings.ControlPlane) {
		if k.Kind == settings.Listeners {
			args = append(args, "--"+k.Name+"=off")
		}
	}
	alone, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Args: args, Environ: environ, Files: []string{}})
	if err != nil {
		return err //nolint:wrapcheck // it says what is wrong
	}
	c, err := New(ctx, Options{Settings: alone, Registry: o.Registry})
	if refused, ok := errors.AsType[*declarative.Error](err); ok {
		return fmt.Errorf("config parse: %s is invalid:\n  %s", file, strings.Join(refused.Lines, "\n  "))
	}
	if err != nil {
		return err
	}
	return c.Close()
}

// Import merges a declarative file ("-" for standard input) into the configuration, in one
// revision. The control plane may be running or stopped.
func Import(ctx context.Context, o Options, file string, out io.Writer) error {
	return ops.ImportDeclared(ctx, o.Settings, file, out, func(document io.Reader) (int, int, error) {
		return importStopped(ctx, o, document)
	})
}

// importStopped merges a document into the store of a stopped control plane.
func importStopped(ctx context.Context, o Options, document io.Reader) (created, updated int, err error) {
	if o.Settings.String("database") == "off" {
		return 0, 0, declarative.ErrWhole
	}
	c := prepare(o)
	defer func() {
		if err = errors.Join(err, c.Close()); err == nil {
			err = state.RestoreOwner(c.s.Path("prefix"))
		}
	}()
	if _, _, err := c.openCatalog(ctx); err != nil {
		return 0, 0, err
	}
	ctx = audit.With(ctx, &audit.Request{UserName: "command line", Method: http.MethodPost, Path: "/config"})
	done, err := c.declared.Merge(ctx, "", document, true)
	return done.Created, done.Updated, err
}

// Reload reads the certificates of admin_ssl_cert and the authorities of clients again, and makes
// the file of declarative_config the configuration again, as Kong does without a database. With
// one, what is written with the Admin API stays.
func (c *ControlPlane) Reload(ctx context.Context) {
	c.renewCertificates()
	if c.s.String("database") != "off" || c.s.Path("declarative_config") == "" {
		return
	}
	if err := c.declare(ctx); err != nil {
		c.log.Error("reload failed; the configuration is unchanged", "error", err)
		return
	}
	c.log.Info("reloaded declarative_config", "file", c.s.Path("declarative_config"))
}
