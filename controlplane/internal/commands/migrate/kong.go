package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// progressInterval is the number of entities between two progress lines.
const progressInterval = 5000

// notCopied are collections of Kong Enterprise that a declarative document cannot hold.
var notCopied = []string{
	"/admins", "/rbac/users", "/rbac/roles", "/groups", "/event-hooks", "/developers", "/applications", "/key-auths-enc",
}

// kongDump builds a declarative document from an Admin API.
type kongDump struct {
	*client
	progress io.Writer
	// root is the workspace's prefix in Admin API paths, or "" for the default workspace.
	root     string
	entities map[string][]json.RawMessage
	size     int
	warnings []string

	conditions conditionAdapter
}

func readKong(ctx context.Context, o Options, collections []collection) (from source, err error) {
	c, err := newClient(o)
	if err != nil {
		return from, err
	}
	defer c.http.CloseIdleConnections()

	var node struct {
		Version       string
		Configuration map[string]any
	}
	if err := c.get(ctx, "/", nil, &node); err != nil {
		return from, err
	}
	if node.Version == "" {
		return from, fmt.Errorf("%s is not Kong's Admin API: GET / has no version", c.base.Redacted())
	}
	verdict.PrintLine(o.Progress, "Reading Kong %s at %s", node.Version, c.base.Redacted())

	// The Admin API returns passwords already hashed.
	document := map[string]any{"_format_version": "3.0", "_transform": false}
	if isBeforeKong3(node.Version) {
		document["_format_version"] = "2.1" // before Kong 3.0, regex paths have no ~ prefix
	}

	d := &kongDump{client: c, progress: o.Progress, entities: map[string][]json.RawMessage{}}
	d.conditions.version = node.Version
	from.version = node.Version
	workspace := cmp.Or(o.Workspace, "default")
	if workspace != "default" {
		d.root = "/" + url.PathEscape(workspace)
		document["_workspace"] = workspace
	}

	for _, col := range collections {
		if col.Kind == "filter_chains" && node.Configuration["wasm"] == false {
			continue // the endpoint responds with 400
		}
		if err := d.addCollection(ctx, col); err != nil {
			return from, err
		}
		if n := len(d.entities[col.Kind]); n%progressInterval > 0 {
			verdict.PrintLine(o.Progress, "  %s: %d", col.Kind, n)
		}
	}

	for kind, list := range d.entities {
		document[kind] = list
	}
	from.configuration = node.Configuration
	from.warnings = slices.Concat(d.warnings, d.notCopiedWarnings(ctx, workspace), d.conditions.warnings)
	text, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		return from, err
	}
	err = from.add(text, nil)
	return from, err
}

func (d *kongDump) addCollection(ctx context.Context, col collection) error {
	path := d.root + col.Path
	isDefinition := entity.DefinesPlugins(col.Kind)
	if isDefinition {
		path = col.Path // definitions belong to no workspace
	}

	found, err := d.list(ctx, path, func(e object) error { return d.add(ctx, col.Kind, e) })
	if !found && slices.Contains([]string{"services", "routes", "plugins"}, col.Kind) {
		return fmt.Errorf("GET %s: %w", path, errNotFound)
	}

	// A workspace's token may not read definitions. A config that needs one is then refused, so nothing is lost silently.
	if isDefinition && errors.Is(err, errForbidden) {
		d.warnings = append(d.warnings, "not copied: "+err.Error())
		return nil
	}
	return err
}

// add appends an entity to the document. It also fetches the children that Kong lists only under that
// entity, such as an upstream's targets.
func (d *kongDump) add(ctx context.Context, kind string, e object) (err error) {
	path := d.root + "/" + kind + "/" + url.PathEscape(e.text("id"))
	switch kind {
	case "certificates":
		delete(e, "snis") // SNIs are read separately from /snis, with their ids and tags
	case "plugins":
		err = d.conditions.adaptListed(e)
	case "upstreams":
		err = d.addTargets(ctx, path)
	case "consumer_groups":
		delete(e, "consumers_count")
		err = d.addGroup(ctx, path, e["id"])
	}

	if err != nil {
		return err
	}

	text, err := json.Marshal(e)
	d.size += len(text)
	if d.size > maxDocumentBytes {
		return errTooLarge
	}

	d.entities[kind] = append(d.entities[kind], text)
	if n := len(d.entities[kind]); n%progressInterval == 0 {
		verdict.PrintLine(d.progress, "  %s: %d", kind, n)
	}
	return err
}

func (d *kongDump) addTargets(ctx context.Context, upstream string) error {
	// Some versions list targets of weight 0 only in /all.
	for _, path := range []string{"/targets/all", "/targets"} {
		if found, err := d.list(ctx, upstream+path, func(e object) error { return d.add(ctx, "targets", e) }); found {
			return err
		}
	}
	return fmt.Errorf("GET %s/targets: %w", upstream, errNotFound)
}

// addGroup reads the members and rate limit overrides of a consumer group.
func (d *kongDump) addGroup(ctx context.Context, path string, id json.RawMessage) error {
	var group struct{ Consumers, Plugins objects }
	if err := d.get(ctx, path, nil, &group); err != nil {
		return err
	}
	for _, member := range group.Consumers {
		if err := d.add(ctx, "consumer_group_consumers", object{"consumer_group": id, "consumer": member["id"]}); err != nil {
			return err
		}
	}
	for _, override := range group.Plugins {
		if err := d.add(ctx, "consumer_group_plugins", override); err != nil {
			return err
		}
	}
	return nil
}

// notCopiedWarnings returns warnings about the data in Kong that the document does not include.
func (d *kongDump) notCopiedWarnings(ctx context.Context, workspace string) (warnings []string) {
	if _, err := d.list(ctx, "/workspaces", func(e object) error {
		if name := e.text("name"); name != workspace {
			warnings = append(warnings, fmt.Sprintf("workspace %q: not copied; run again with --workspace", name))
		}
		return nil
	}); err != nil {
		warnings = append(warnings, "not checked: "+err.Error())
	}
	for _, path := range notCopied {
		count := 0
		if _, err := d.list(ctx, d.root+path, func(object) error { count++; return nil }); err != nil {
			warnings = append(warnings, "not checked: "+err.Error())
		} else if count > 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %d not copied", path, count))
		}
	}
	return warnings
}
