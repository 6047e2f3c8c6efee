// Package secretflow applies the rules of package flow to the bundled plugins. It keeps its own types, as they were released.
package secretflow

import (
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secretflow/flow"
)

// SharedTag is the tag that allows the tenants of a plugin's workspace to obtain the secret that the plugin sends.
const SharedTag = flow.SharedTag

// Destination is where a plugin's secret goes.
type Destination uint8

// Destinations; see [flow.Destination].
const (
	ToService  = Destination(flow.ToService)
	ToProvider = Destination(flow.ToProvider)
	ToRoutes   = Destination(flow.ToRoutes)
	Nowhere    = Destination(flow.Nowhere)
)

// Access is what the author of a config can do with a secret that another plugin puts on the request.
type Access uint8

// Levels of access; see [flow.Access].
const (
	Redirects = Access(flow.Redirects)
	Reads     = Access(flow.Reads)
	Logs      = Access(flow.Logs)
	Blind     = Access(flow.Blind)
)

func rulesOf(s *schema.Schema) flow.Rules {
	return flow.Rules{Plugins: plugins.Bundled().Set, Schema: s}
}

// Bundled is [flow.Rules.Bundled]. Here and below, s is the schema of plugin entities.
func Bundled(s *schema.Schema, name string) *pdk.Plugin { return rulesOf(s).Bundled(name) }

// MaySend is [flow.Rules.MaySend].
func MaySend(s *schema.Schema, name string) bool { return rulesOf(s).MaySend(name) }

// DestinationOf is [flow.Rules.DestinationOf].
func DestinationOf(s *schema.Schema, o schema.Object, isSecret func(reference string) bool) Destination {
	return Destination(rulesOf(s).DestinationOf(o, isSecret))
}

// Derives is [flow.Rules.Derives].
func Derives(s *schema.Schema, o schema.Object) bool { return rulesOf(s).Derives(o) }

// AccessOf is [flow.Rules.AccessOf].
func AccessOf(s *schema.Schema, o schema.Object) Access { return Access(rulesOf(s).AccessOf(o)) }
