// Package migrate copies a Kong configuration, from its Admin API or a declarative file, into a control
// plane. It first reports what cannot be migrated. It never silently drops a rejected entity, because a
// route without its authentication plugin would be unprotected.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/sluice-gateway/sluice/controlplane/internal/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/local"
	"github.com/sluice-gateway/sluice/shared/atomicfile"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// ErrBlocked means that the report lists errors and nothing was copied.
var ErrBlocked = errors.New("nothing was copied; fix the errors above, or leave plugins out with --skip-plugins")

// blockedError matches ErrBlocked but has its own message.
type blockedError string

func (b blockedError) Error() string      { return string(b) }
func (blockedError) Is(target error) bool { return target == ErrBlocked }

const errDBLess = blockedError("database is off, so nothing can be copied: write a file with --output and set declarative_config to it")

// maxDocumentBytes limits the size in bytes of the configuration, which is held in memory.
const maxDocumentBytes = 1 << 30

var errTooLarge = errors.New("the configuration is larger than 1 GiB")

// Options configures a migration.
type Options struct {
	// From is the URL of Kong's Admin API, a declarative file, or "-" for standard input.
	From string
	// Header is sent with every request to Kong.
	Header http.Header
	// CACert is a PEM file that verifies Kong's certificate; "" means the system CAs.
	CACert string
	// Workspace is the workspace to read from Kong; "" means the default one.
	Workspace string
	// KongVersion is the Kong version that a file was written for, or "" if unknown.
	KongVersion string
	// SkipPlugins names plugins whose entities are left out.
	SkipPlugins []string
	// AllErrors lists each error, instead of grouping them by cause.
	AllErrors bool
	// DryRun stops after the report.
	DryRun bool
	// Output, if set, is a new file that receives the configuration as it was read.
	Output string
	// Kubernetes checks the manifests in From, or a cluster if that is empty. It copies nothing.
	Kubernetes bool
	// JSON prints the report of that check as JSON.
	JSON bool
	// Report and Progress are required.
	Report, Progress io.Writer
}

// IsURL reports whether the source is an Admin API.
func (o *Options) IsURL() bool { return strings.Contains(o.From, "://") }

// source holds the data read from Kong.
type source struct {
	document []byte
	warnings []string
	// version is Kong's version; "" for a file.
	version string
	// configuration is the "configuration" member of Kong's response to GET /. It is nil for a file.
	configuration map[string]any
}

// Run migrates into the running control plane that the settings describe. If none is running, it calls
// the offline function to open the store directly.
func Run(ctx context.Context, s *settings.Settings, o Options, offline Opener) error {
	dest := destination{offline: offline}
	var err error
	if dest.client, err = local.Dial(ctx, s.Path("prefix")); err == nil {
		defer dest.client.Close()
	} else if !errors.Is(err, local.ErrNotRunning) {
		return err
	}
	from, err := readSource(ctx, o, dest)
	if err != nil {
		return err
	}
	if o.Output != "" {
		if err := atomicfile.Create(o.Output, from.document, 0o600); err != nil { // it holds credentials
			return fmt.Errorf("--output: %w", err)
		}
		printLine(o.Progress, "Wrote %s", o.Output)
	}
	// Expand templates after writing --output, so that the file gets no secrets from the environment.
	if from.document, err = declarative.RenderBytes(from.document); err != nil {
		return fmt.Errorf("%s: %w", o.From, err)
	}
	printLine(o.Progress, "Checking the configuration")
	r := request{DryRun: true, SkipPlugins: o.SkipPlugins, LuaModules: settingText(from.configuration["untrusted_lua_sandbox_requires"])}
	r.KongVersion = cmp.Or(from.version, o.KongVersion)
	checked, err := dest.apply(ctx, r, from.document)
	if err != nil {
		return err
	}
	unsupported, changed, err := compareSettings(from.configuration)
	if err != nil {
		return err
	}
	if checked.DBLess && o.DryRun && o.Output == "" {
		checked.Warnings = append(checked.Warnings, errDBLess.Error())
	}
	printLine(o.Report, "Found: %s", formatCounts(checked.Counts))
	printSection(o.Report, "Settings to set on Sluice (settings are not copied)", changed)
	printSection(o.Report, "Warnings", slices.Concat(from.warnings, unsupported, s.Warnings(), checked.Warnings))
	o.printErrors(checked.Errors)
	switch {
	case len(checked.Errors) > 0 && o.Output != "":
		return blockedError("fix the errors above in " + o.Output + " before you load it")
	case len(checked.Errors) > 0:
		return ErrBlocked
	case o.DryRun:
		printLine(o.Report, "Dry run: would create %d and update %d entities. Nothing was copied.", checked.Created, checked.Updated)
		return nil
	case checked.DBLess:
		return errDBLess
	}
	printLine(o.Progress, "Copying %d entities", checked.Created+checked.Updated)
	r.DryRun = false
	done, err := dest.apply(ctx, r, from.document)
	if err != nil {
		return err
	}
	if len(done.Errors) > 0 { // the destination changed after the check
		o.printErrors(done.Errors)
		return ErrBlocked
	}
	printLine(o.Report, "Migrated: %d created, %d updated, revision %d.", done.Created, done.Updated, done.Revision)
	return nil
}

func readSource(ctx context.Context, o Options, dest destination) (from source, err error) {
	if o.IsURL() {
		collections, err := dest.collections(ctx)
		if err != nil {
			return from, err
		}
		from, err = readKong(ctx, o, collections)
		from.document = declarative.EscapeTemplates(from.document)
		return from, err
	}
	file := os.Stdin
	if o.From != "-" {
		if file, err = os.Open(o.From); err != nil {
			return from, fmt.Errorf("--from: expected a file or an http(s) URL: %w", err)
		}
		defer func() { _ = file.Close() }()
	}
	if info, err := file.Stat(); err == nil && info.Size() > maxDocumentBytes {
		return from, errTooLarge
	}
	if from.document, err = io.ReadAll(io.LimitReader(file, maxDocumentBytes+1)); len(from.document) > maxDocumentBytes {
		err = errTooLarge
	}
	return from, err
}

func formatCounts(counts map[string]int) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", kind, counts[kind]))
	}
	return cmp.Or(strings.Join(parts, ", "), "no entities")
}

func printSection(out io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		printLine(out, "%s:", title)
	}
	for _, line := range lines {
		printLine(out, "  %s", line)
	}
}

// printLine prints a line with control characters replaced, since names come from the source.
func printLine(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(out, strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, fmt.Sprintf(format, args...)))
}
