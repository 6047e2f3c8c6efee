package aimcpproxy

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var denials = []trait.Denial{
	{Field: "config.default_acl.deny", Read: func(plugin schema.Object) trait.Denied { return deniedByDefault(plugin) }},
	{Field: "config.tools.acl.deny", Read: readToolDenials},
	{Field: "config.default_acl.allow", Allows: true, Read: readAllowList},
}

func readAllowList(plugin schema.Object) trait.Denied {
	hasList := func(records, path string) bool {
		return slices.ContainsFunc(denial.Records(schema.Get(plugin, records)), func(record schema.Object) bool {
			return len(denial.Strings(schema.Get(record, path))) > 0
		})
	}
	byDefault := hasList("config.default_acl", "allow")
	return denial.AllowList{IsStated: byDefault || hasList("config.tools", "acl.allow"), Restricts: byDefault}
}

func deniedByDefault(plugin schema.Object) *denial.Names {
	var subjects []string
	for _, acl := range denial.Records(schema.Get(plugin, "config.default_acl")) {
		subjects = append(subjects, denial.Strings(acl["deny"])...)
	}
	return denial.Of(subjects)
}

// toolDenials is a trait.Denied of the subjects that each tool denies.
type toolDenials struct {
	// own has the tools with an acl.
	own map[string]*denial.Names
	// others are the remaining tools of the config, which get byDefault. A proxy serves unlisted tools too.
	others    []string
	isProxy   bool
	byDefault *denial.Names
}

func readToolDenials(plugin schema.Object) trait.Denied {
	d := &toolDenials{
		own:       map[string]*denial.Names{},
		isProxy:   schema.Get(plugin, "config.mode") == "passthrough-listener",
		byDefault: deniedByDefault(plugin),
	}
	for _, tool := range denial.Records(schema.Get(plugin, "config.tools")) {
		name := strings.Clone(schema.GetString(tool, "name"))
		switch {
		case name == "": // its name depends on its route
		case tool["acl"] == nil:
			d.others = append(d.others, name)
		default:
			d.own[name] = denial.Of(denial.Strings(schema.Get(tool, "acl.deny")))
		}
	}
	return d
}

func (d *toolDenials) IsEmpty() bool {
	for _, subjects := range d.own {
		if !subjects.IsEmpty() {
			return false
		}
	}
	return true
}

func (d *toolDenials) Admits(other any) bool {
	denied, ok := other.(*toolDenials)
	if !ok {
		return false
	}

	for tool, subjects := range denied.own {
		acl := d.own[tool]
		if acl == nil && (d.isProxy || slices.Contains(d.others, tool)) {
			acl = d.byDefault
		}
		if acl != nil && acl.Admits(subjects) {
			return true
		}
	}
	return false
}
