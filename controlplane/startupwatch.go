package controlplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/filewatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
)

const (
	watchSetting = "declarative_config_watch"
	// watchInterval is how long the file must stay the same, because editors save in several steps.
	watchInterval = 500 * time.Millisecond
	// watchRetryDelay is the pause before a load that the store has failed is tried again.
	watchRetryDelay = 5 * time.Second
)

var errStillChanging = errors.New("the file changed while it was read")

// prepareWatch refuses a watch that cannot apply. It runs before the first load, so that no edit is missed.
func (c *ControlPlane) prepareWatch() error {
	if !c.s.Bool(watchSetting) {
		return nil
	}
	file := state.StartupFileOf(c.s)
	if file.Path == "" {
		return errors.New(watchSetting + ": --watch requires a file or folder in declarative_config")
	}
	if file.Role != state.FileIsSource {
		return errors.New(watchSetting + `: --watch requires database = off; with a database, use "apply --watch"`)
	}
	if info, err := os.Stat(file.Path); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		return fmt.Errorf("%s: --watch cannot read %s again: it is neither a regular file nor a folder", watchSetting, file.Path)
	}
	c.startup.firstVersion = filewatch.Version(file.Path)
	return nil
}

// watchStartupFile loads declarative_config after each save, until ctx ends.
func (c *ControlPlane) watchStartupFile(ctx context.Context) error {
	file := state.StartupFileOf(c.s)
	c.log.Info("watching declarative_config", "file", file.Path)
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()

	handled := c.startup.firstVersion
	var current, awaited string
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}

		previous := current
		current = filewatch.Version(file.Path)
		tick.Reset(watchInterval)
		if current != previous || current == handled {
			continue
		}

		if name := filewatch.Unfinished(file.Path); name != "" {
			if current != awaited {
				c.log.Info("waiting for the writer of declarative_config to close it", "file", name)
			}
			awaited = current
			continue
		}

		err := c.reloadStartupFile(ctx, openVersion(current))
		if errors.Is(err, errStillChanging) || ctx.Err() != nil {
			continue
		}
		handled = current
		if err == nil {
			continue
		}

		c.log.Error("reload failed; keeping the last good configuration", "error", err)
		if health := c.store.Health(); health.Unavailable != nil || health.LastWrite != nil {
			handled = ""
			tick.Reset(watchRetryDelay)
		}
	}
}

// openVersion returns an opener that reads exactly that version of the file, or fails with errStillChanging.
func openVersion(version string) fileOpener {
	return func(ctx context.Context, file state.StartupFile) (*declarative.Input, error) {
		in, err := readWhole(ctx, file)
		if filewatch.Version(file.Path) != version {
			return nil, errStillChanging
		}
		return in, err
	}
}

// readWhole is like openStartupFile, but never streams the file, which the next save could truncate.
func readWhole(ctx context.Context, file state.StartupFile) (*declarative.Input, error) {
	in, err := openStartupFile(ctx, file)
	if err != nil || !in.IsLarge() {
		return in, err
	}
	defer in.Close()
	text, err := in.Unexpanded()
	if err != nil {
		return nil, err
	}
	return declarative.NewInput(file.Path, bytes.NewReader(text))
}
