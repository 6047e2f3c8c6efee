package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
)

// Purge drops the responses that match filter from the caches of those plugins that the gateway has enabled.
// An empty filter matches all.
func Purge(ctx context.Context, client *local.Client, plugins []string, filter url.Values, out io.Writer) error {
	plugins, err := enabledPlugins(ctx, client, plugins)
	if err != nil {
		return err
	}

	var failures []error
	for _, plugin := range plugins {
		err := client.Call(ctx, http.MethodDelete, client.InWorkspace("/"+plugin+"?"+filter.Encode()), nil, nil)
		if hasStatus(err, http.StatusBadRequest, http.StatusNotFound) { // the other plugin would refuse it too
			return err
		}
		if err == nil {
			_, err = fmt.Fprintf(out, "Purged %s.\n", plugin)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("purge %s: %w", plugin, err))
		}
	}

	return errors.Join(failures...)
}

// enabledPlugins returns those of some plugins that the gateway has enabled, or an error if it has none.
func enabledPlugins(ctx context.Context, client *local.Client, plugins []string) ([]string, error) {
	var gateway struct {
		Plugins []string `json:"enabled_plugins"`
	}
	if err := client.Call(ctx, http.MethodGet, client.InWorkspace("/plugins/enabled"), nil, &gateway); err != nil {
		return nil, err
	}

	enabled := slices.DeleteFunc(slices.Clone(plugins), func(name string) bool { return !slices.Contains(gateway.Plugins, name) })
	if len(enabled) == 0 {
		return nil, fmt.Errorf("the gateway's plugins setting has none of %q", plugins)
	}
	return enabled, nil
}
