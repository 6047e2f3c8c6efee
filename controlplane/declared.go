package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/local"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// CheckDeclared tells whether a file in the declarative format could be the configuration of
// a control plane with these settings. It makes it that of one that is thrown away.
func CheckDeclared(ctx context.Context, s *settings.Settings, environ []string, file string) (err error) {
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
	c, err := New(ctx, Options{Settings: alone})
	if refused, ok := errors.AsType[*declarative.Error](err); ok {
		return fmt.Errorf("config parse: %s is invalid:\n  %s", file, strings.Join(refused.Lines, "\n  "))
	}
	if err != nil {
		return err
	}
	return c.Close()
}

// ExportDeclared writes the configuration of the control plane that runs as a document in
// the declarative format to a file that must not exist, or to out for "-".
func ExportDeclared(ctx context.Context, s *settings.Settings, file string, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	client, err := local.Dial(ctx, s.Path("prefix"))
	if err != nil {
		return err //nolint:wrapcheck // it says what failed
	}
	defer client.Close()
	var answer struct {
		Config string `json:"config"`
	}
	if err := client.Call(ctx, http.MethodGet, "/config", nil, &answer); err != nil {
		return err
	}
	if file != "-" {
		// Credentials are in it.
		f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) //nolint:gosec // the operator's path
		if err != nil {
			return fmt.Errorf("config db_export: %w", err)
		}
		_, err = f.WriteString(answer.Config)
		return errors.Join(err, f.Close())
	}
	_, err = io.WriteString(out, answer.Config)
	return err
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
		c.log.Error("the configuration stays as it is", "error", err)
		return
	}
	c.log.Info("declarative_config is read again", "file", c.s.Path("declarative_config"))
}
