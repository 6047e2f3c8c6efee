package controlplane

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
)

// hashMemoFile is the file in the prefix that recognizes the unchanged passwords of declarative_config.
const hashMemoFile = "declared-hashes"

// startupFileState is what reloads of declarative_config share.
type startupFileState struct {
	// reloading keeps a signal and the watcher from storing versions out of order.
	reloading sync.Mutex
	// reloadFailed is set from a failed reload until the next one that succeeds.
	reloadFailed atomic.Bool
	// firstVersion is the filewatch.Version before the first load, if the file is watched.
	firstVersion string
	// ownWorkspaces is the set of the IDs of the workspaces that the file has replaced in a store which nothing else can write to.
	ownWorkspaces sync.Map
}

type fileOpener func(context.Context, state.StartupFile) (*declarative.Input, error)

// loadDeclarativeConfig replaces the configuration with the startup file, if its role says so.
func (c *ControlPlane) loadDeclarativeConfig(ctx context.Context, open fileOpener) error {
	file := state.StartupFileOf(c.s)
	if file.Role == state.NoFile {
		return nil
	}
	if file.Role == state.FileIgnored {
		c.log.Warn(
			"ignored " + file.Setting + `: database is set to postgres; remove that setting or set it to off to run from the file, or load it once with "apply"`,
		)
		return nil
	}

	in, err := open(ctx, file)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Setting, err)
	}
	defer in.Close()

	c.pluginCheck.loadingFile.Store(true)
	defer c.pluginCheck.loadingFile.Store(false)
	deleted := deletions{}
	ctx = batch.Observe(ctx, deleted.observe)
	err = c.replaceWith(bulk.ForStartupFile(bulk.RememberHashes(ctx)), in, file.Setting+": ")
	switch {
	case errors.Is(err, errOtherWrites):
		return fmt.Errorf("%w (%s); %s", err, deleted, chooseDatabase)
	case errors.Is(err, declarative.ErrSkipsConsumers):
		return fmt.Errorf("%w; %s", err, chooseDatabase)
	case err != nil:
		return err
	}

	deleted.log(c.log, file)
	if err := c.hashes.Save(); err != nil {
		c.log.Warn("cannot remember password hashes; the next start computes them again", "error", err)
	}
	return nil
}

func openStartupFile(ctx context.Context, file state.StartupFile) (*declarative.Input, error) {
	if file.Path != "" {
		return declarative.OpenTeams(ctx, []string{file.Path})
	}
	return declarative.NewInput("", strings.NewReader(file.Text))
}

// maxLoggedIDs bounds the IDs that are logged for each kind of deleted entity.
const maxLoggedIDs = 10

// deletions holds what a load deletes, by kind.
type deletions map[string]struct {
	count    int
	firstIDs []string
}

func (d deletions) observe(kind, id string, body []byte) {
	if body != nil {
		return
	}
	ofKind := d[kind]
	ofKind.count++
	if ofKind.count <= maxLoggedIDs {
		ofKind.firstIDs = append(ofKind.firstIDs, strings.Clone(id))
	}
	d[kind] = ofKind
}

// String returns the counts, such as "consumers: 2, routes: 1".
func (d deletions) String() string {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(d)) {
		counts = append(counts, fmt.Sprintf("%s: %d", kind, d[kind].count))
	}
	return strings.Join(counts, ", ")
}

func (d deletions) log(log hclog.Logger, file state.StartupFile) {
	for _, kind := range slices.Sorted(maps.Keys(d)) {
		log.Info("loading "+file.Setting+" deletes stored entities that it lacks",
			"kind", kind, "count", d[kind].count, "first_ids", strings.Join(d[kind].firstIDs, ","))
	}
}

// Reload reopens the access logs and reloads the certificates and nginx directives. With database =
// off it also reloads declarative_config, as Kong does. A part that fails to load keeps its previous
// state.
func (c *ControlPlane) Reload(ctx context.Context) error {
	err := errors.Join(c.logs.Reopen(), c.reloadCertificates(), c.installed.CheckFilesUnchanged())
	file := state.StartupFileOf(c.s)
	if file.Role != state.FileIsSource || file.Path == "" {
		return err
	}
	return errors.Join(err, c.reloadStartupFile(ctx, openStartupFile))
}

func (c *ControlPlane) reloadStartupFile(ctx context.Context, open fileOpener) error {
	c.startup.reloading.Lock()
	defer c.startup.reloading.Unlock()
	err := c.loadDeclarativeConfig(ctx, open)
	c.startup.reloadFailed.Store(err != nil)
	if err == nil {
		c.log.Info("reloaded declarative_config", "file", c.s.Path("declarative_config"))
	}
	return err
}

// SkippedByReload names the startup file, with the reason, if Reload does not load it.
func (c *ControlPlane) SkippedByReload() []string {
	file := state.StartupFileOf(c.s)
	switch {
	case file.Role == state.NoFile:
		return nil
	case file.Role == state.FileIgnored:
		return []string{file.Setting + ": it is ignored, because database is set to postgres"}
	case file.Path == "":
		return []string{file.Setting + ": only a start loads it"}
	}
	return nil
}
