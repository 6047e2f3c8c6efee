package catalog

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PluginCheck judges a plugin config in its stored form, which is for one of some plugins.
type PluginCheck = func(plugins *pluginset.Set, config schema.Object) error

// PluginLoadCheck returns an Options.Check that checks whether a data plane could load a plugin config, by
// instantiating the plugin. A disabled plugin's config passes, because no data plane loads it.
func PluginLoadCheck(luaPool *lua.Pool) PluginCheck {
	return PluginLoadCheckIn(hostenv.Validating(nil, luaPool))
}

// PluginLoadCheckIn is PluginLoadCheck with an extension of hostenv.Validating.
func PluginLoadCheckIn(env pdk.Env) PluginCheck {
	return func(registry *pluginset.Set, o schema.Object) error {
		name, _ := o["name"].(string)
		p := registry.ByName(name)
		config, ok := o["config"].(schema.Object)
		if p == nil || !ok {
			return nil
		}

		if o["log_only"] == true {
			if err := p.CheckLogOnly(); err != nil {
				return schema.Violate("log_only", err.Error())
			}
		}
		if o["enabled"] == false {
			return nil
		}

		references := countReferences(p, schema.Object{"config": config})
		isBundled := slices.ContainsFunc(registry.Bundled().Ordered(), func(b *pdk.Plugin) bool { return b.Schema == p.Schema })
		if references > 0 && !isBundled {
			return nil // a custom plugin may expect resolved values, which only data planes have
		}

		raw, err := schema.EncodeJSON(config)
		if err != nil {
			return err
		}
		_, err = p.Instantiate(env, raw)
		switch {
		case references == 0:
			return err
		case !blamesLiterals(p, o, err):
			return nil // data planes check the resolved values
		}
		return besideReferenceError{err}
	}
}

type besideReferenceError struct{ error }

func (e besideReferenceError) Unwrap() error { return e.error }

// IsBesideReference reports whether an error of PluginLoadCheck is about a config with a vault reference.
// Releases up to 0.4.0 accepted such a config, and left it to data planes to hold it back.
func IsBesideReference(err error) bool { return errors.As(err, new(besideReferenceError)) }

func countReferences(p *pdk.Plugin, o schema.Object) (n int) {
	p.Schema.ReplaceReferences(o, func(reference string) string {
		n++
		return reference
	})
	return n
}

// blamesLiterals reports whether err names fields of o, none of which holds a vault reference.
func blamesLiterals(p *pdk.Plugin, o schema.Object, err error) bool {
	v, ok := errors.AsType[*schema.Violation](err)
	return ok && countReferences(p, blamedFields(o, v.Fields)) == 0
}

// blamedFields returns the part of o for which there are messages.
func blamedFields(o, messages schema.Object) schema.Object {
	out := schema.Object{}
	for name, message := range messages {
		out[name] = o[name]
		record, isRecord := o[name].(schema.Object)
		if nested, ok := message.(schema.Object); ok && isRecord {
			out[name] = blamedFields(record, nested)
		}
	}
	return out
}

// RefusingPlugins returns an Options.CanRefuse for a registry.
func RefusingPlugins(registry *pluginset.Set) func(string) bool {
	return func(name string) bool {
		p := registry.ByName(name)
		return p == nil || (p.Role != pdk.RoleOptional && !p.NeverRefuses)
	}
}
