package dataplane

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/sandbox"
	"github.com/sluice-gateway/sluice/dataplane/internal/sandbox/cases"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
)

// Cases is the input of RunCases.
type Cases struct {
	// Entities is the configuration to test.
	Entities []command.StoredEntity
	// Name and Document are the cases file's name, and its content as JSON.
	Name     string
	Document []byte
	// Locate adds the file and line to a message that starts with a path in Document.
	Locate func(message string) string
	// Report receives the results, as JSON if JSON is set.
	Report io.Writer
	JSON   bool
	// JUnit is the path of a JUnit XML file to write, or "".
	JUnit string
}

// RunCases implements "sluice test", and returns the number of failed cases. While it runs, the whole process
// has no network.
func RunCases(ctx context.Context, o Options, c Cases) (failed int, err error) {
	routes, used := describeEntities(c.Entities)
	file, err := cases.Parse(c.Document, c.Locate, func(name string) bool { return used[name] })
	if err != nil {
		return 0, err
	}

	dir, err := os.MkdirTemp("", "sluice-test-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	box := sandbox.New(sandbox.Options{Dir: dir, Secrets: file.Secrets, SkipPlugins: file.SkipPlugins})
	defer box.Close()

	o.Registry = cmp.Or(o.Registry, plugins.Bundled())
	d := &DataPlane{o: o, s: o.Settings.Rehearsal(dir), log: cmp.Or(o.Logger, hclog.NewNullLogger()), sandbox: box, id: sandboxNodeID}
	defer func() { err = errors.Join(err, d.Close()) }()

	if err := d.openInSandbox(); err != nil { //nolint:contextcheck // the node lives until Close
		return 0, err
	}
	if err := d.applyInSandbox(ctx, c.Entities); err != nil {
		return 0, err
	}
	if fault, _ := d.countryFault(); fault != "" {
		return 0, fmt.Errorf("geoip_database: %s", fault)
	}

	report := file.Run(&sandbox.Client{Sandbox: box, Proxy: d.proxy, Plan: d.plans.Current(), Limits: headerLimits(d.s)}, routes)
	err = c.write(report)
	return report.Failed, err
}

func (c *Cases) write(report *cases.Report) error {
	write := report.WriteText
	if c.JSON {
		write = report.WriteJSON
	}
	if err := write(c.Report); err != nil || c.JUnit == "" {
		return err
	}
	return os.WriteFile(c.JUnit, report.JUnit(c.Name), 0o644) //nolint:gosec,forbidigo // it may be a pipe, or be read by a CI runner as another user
}

const sandboxNodeID = "00000000-0000-4000-8000-000000000000"

// openInSandbox is like DataPlane.open, but without listeners, access logs and a control plane.
func (d *DataPlane) openInSandbox() (err error) {
	for _, name := range []string{"proxy_access_log", "stream_listen", "status_listen"} {
		d.s, err = d.s.With(name, "off")
		if err != nil {
			return err
		}
	}

	d.tls = tlssource.New(d.s, d.log)
	if err := d.openConnLimiters(); err != nil {
		return err
	}

	d.resolver, err = resolver.New(resolver.Options{Static: sandbox.UpstreamIP})
	if err != nil {
		return err
	}
	d.onClose(func() error { d.resolver.Close(); return nil })

	d.registry, err = plugins.Load(context.Background(), d.o.Registry, d.s, d.log)
	if err != nil {
		return err
	}

	lb, err := d.openPlanBuilder(d.registry)
	if err != nil {
		return err
	}
	if err := d.openProxy(lb); err != nil {
		return err
	}

	_, err = d.followDirectives()
	return err
}

func (d *DataPlane) applyInSandbox(ctx context.Context, entities []command.StoredEntity) error {
	changes, err := d.sandbox.Adapt(d.registry.Set, d.definer(), entities)
	if err != nil {
		return err
	}
	leftOut, err := d.plans.Apply(ctx, config.Update{Full: true, Changes: changes, To: config.Position{Lineage: sandboxNodeID, Revision: 1}})
	held, _ := d.plans.Current().HeldBack()
	for _, e := range held {
		leftOut = append(leftOut, e.EntityError)
	}
	for _, e := range leftOut {
		d.sandbox.Note("held back: %v", e)
	}
	return err
}

// describeEntities returns a description of each route by ID, and the names of the plugins in use.
func describeEntities(entities []command.StoredEntity) (routes map[string]string, used map[string]bool) {
	routes = map[string]string{}
	used = map[string]bool{}
	for _, e := range entities {
		switch e.Kind {
		case "routes":
			var r entity.Route
			_ = json.Unmarshal(e.Body, &r) // the plan reports an invalid entity
			routes[e.ID] = cmp.Or(r.Name, strings.Join(slices.Concat([]string{e.ID}, r.Methods, r.Hosts, r.Paths), " "))
		case "plugins":
			var p entity.Plugin
			_ = json.Unmarshal(e.Body, &p)
			used[p.Name] = true
		}
	}
	return routes, used
}
