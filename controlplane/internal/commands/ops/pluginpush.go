package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const customPluginsPath = "/custom-plugins"

// PluginPush turns the folder of a Lua plugin into an entity of custom_plugins.
type PluginPush struct {
	// Client is not needed for Print.
	Client *local.Client
	// Folder has handler.lua and schema.lua, directly or in kong/plugins/NAME.
	Folder string
	// Name is the plugin's name; "" means that of the folder that has the files.
	Name string
	// WaitTimeout is how long the data planes have to apply the change.
	WaitTimeout   time.Duration
	Out, Messages io.Writer
}

func (p PluginPush) read() (pluginFolder, schema.Object, error) {
	folder, err := findPluginFolder(p.Folder)
	if err != nil {
		return "", nil, err
	}
	plugin, err := folder.entity(p.Name)
	return folder, plugin, err
}

// Print writes the entity as a declarative file.
func (p PluginPush) Print() error {
	_, plugin, err := p.read()
	if err != nil {
		return err
	}
	return declarative.WriteCustomPlugin(p.Out, plugin)
}

// Run creates the entity, or replaces its code, and waits for the data planes.
func (p PluginPush) Run(ctx context.Context) error {
	folder, plugin, err := p.read()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	name := schema.GetString(plugin, "name")
	method := http.MethodPatch // it keeps the tags
	path := customPluginsPath + "/" + url.PathEscape(name)
	var stored schema.Object
	err = p.Client.Call(ctx, http.MethodGet, path, nil, &stored)
	switch {
	case hasStatus(err, http.StatusNotFound, http.StatusBadRequest): // the POST explains an invalid name
		method = http.MethodPost
		path = customPluginsPath
	case err != nil:
		return err
	case stored["handler"] == plugin["handler"] && stored["schema"] == plugin["schema"]:
		_, err := fmt.Fprintf(p.Out, "Plugin %s is unchanged.\n", name)
		return err
	}

	header, err := p.Client.Send(ctx, method, path, waitHeader(p.WaitTimeout), plugin, nil)
	if err != nil {
		return explainRefusedPlugin(folder, name, err)
	}
	d, err := readDelivery(header)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.Out, "Pushed plugin %s: %s.\n", name, d)
	return cmp.Or(d.check(), err)
}

// Watch calls Run at the start and after each change of the folder's Lua files; see watchFiles.
func (p PluginPush) Watch(ctx context.Context, report func(error)) {
	list := func() []string {
		folder, err := findPluginFolder(p.Folder)
		if err != nil {
			return nil // Run reports it
		}
		files, _ := folder.luaFiles() // Run reports the error
		return files
	}
	watchFiles(ctx, list, p.Run, report, p.Messages)
}

// explainRefusedPlugin rewrites the Admin API's error about a field, so that it names the file or flag to change.
func explainRefusedPlugin(folder pluginFolder, name string, err error) error {
	if hasStatus(err, http.StatusNotFound) {
		return errors.New("the server has no " + customPluginsPath + ": check --admin-url and the gateway's version")
	}
	if hasStatus(err, http.StatusMethodNotAllowed) {
		return fmt.Errorf("%w; add the output of --print to the gateway's declarative files", err)
	}

	var body struct{ Fields map[string]string }
	refused, ok := errors.AsType[*local.ResponseError](err)
	if !ok || refused.Status != http.StatusBadRequest || json.Unmarshal(refused.Body, &body) != nil {
		return err
	}

	var errs []error
	if message := body.Fields["name"]; message != "" {
		errs = append(errs, fmt.Errorf("name %q: %s; set another with --name", name, message))
	}
	for _, field := range codeFields {
		message := body.Fields[field]
		if rest, namesFile := strings.CutPrefix(message, field+".lua"); namesFile {
			errs = append(errs, errors.New(folder.file(field)+rest))
		} else if message != "" {
			errs = append(errs, errors.New(folder.file(field)+": "+message))
		}
	}
	return cmp.Or(errors.Join(errs...), err)
}
