package pluginset

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Source is an entity of one of entity.DefinitionKinds, as JSON.
type Source struct{ Kind, ID, Body string }

// Definition is a plugin that the configuration defines, by its Lua code or as a clone. It is safe for concurrent use.
type Definition struct {
	Source

	Name string
	// Ref is the name of a clone's original, and "" for Lua code.
	Ref string
	// storedRole applies while the code does not load.
	storedRole pdk.Role
	code       *code
}

// Digest identifies what a definition runs. Tags and timestamps are no part of it.
type Digest [sha256.Size]byte

// code is shared by the definitions that have one digest.
type code struct {
	digest Digest
	// clone is set also if its original is not enabled, because what that declares still applies to stored configs.
	clone *pdk.Plugin

	mu sync.Mutex
	// load is nil once plugin and err are final.
	load   func() (*pdk.Plugin, error)
	plugin *pdk.Plugin
	err    error
}

// ErrTryAgain marks a failure to load that may not happen again, such as a timeout.
var ErrTryAgain = errors.New("try again")

// Plugin returns the plugin, or why it cannot run. The first call loads Lua code.
func (d *Definition) Plugin() (*pdk.Plugin, error) {
	c := d.code
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.load != nil {
		c.plugin, c.err = c.load()
		if !errors.Is(c.err, ErrTryAgain) {
			c.load = nil
		}
	}
	return c.plugin, c.err
}

// Digest returns the digest of the definition, or the zero value for nil.
func (d *Definition) Digest() Digest {
	if d == nil {
		return Digest{}
	}
	return d.code.digest
}

// Role returns the plugin's role, also if it cannot run. It is never undeclared.
func (d *Definition) Role() pdk.Role {
	p, _ := d.Plugin()
	if p = cmp.Or(p, d.code.clone); p != nil {
		return cmp.Or(p.Role, pdk.RolePolicy)
	}
	return d.storedRole
}

// Definer turns entities into definitions. It is safe for concurrent use.
type Definer struct {
	installed *Set
	loadLua   func(*entity.CustomPlugin) (*pdk.Plugin, error)

	mu sync.Mutex
	// latest has the last code of each name, so that a write and the revision that it creates load it only once.
	latest map[string]*code
}

// maxLatest bounds Definer.latest, which also has the names of refused and deleted definitions.
const maxLatest = 256

// NewDefiner returns a Definer for a process with the given plugins.
func NewDefiner(installed *Set, loadLua func(*entity.CustomPlugin) (*pdk.Plugin, error)) *Definer {
	return &Definer{installed: installed, loadLua: loadLua, latest: map[string]*code{}}
}

// IsTaken reports whether a bundled or installed plugin has a name. A new definition cannot have it, but a stored one keeps it.
func (f *Definer) IsTaken(name string) bool {
	return f.installed.ByName(name) != nil || f.installed.Bundled().ByName(name) != nil
}

// Check is an entity.DefinitionCheck. It sets the role of a custom plugin.
func (f *Definer) Check(kind string, o, stored schema.Object) error {
	body, err := schema.EncodeJSON(o)
	if err != nil {
		return err
	}
	d := f.define(Source{Kind: kind, Body: string(body)}, nil)
	if _, err := d.Plugin(); err != nil || kind != entity.KindCustomPlugins {
		return err
	}

	role := d.Role().Name()
	given := cmp.Or(schema.GetString(o, "role"), role)
	isLeftOver := given == schema.GetString(stored, "role") || given == pdk.RolePolicy.Name()
	if given != role && !isLeftOver {
		return schema.Violate("role", fmt.Sprintf("got %q, but the handler's SLUICE_ROLE makes it %q", given, role))
	}

	delete(o, "role")
	if d.Role() != pdk.RolePolicy {
		o["role"] = role
	}
	return nil
}

// define returns the definition of an entity. It reuses the code that known, which may be nil, has for the name.
func (f *Definer) define(source Source, known *Defined) *Definition {
	var custom entity.CustomPlugin
	var cloned entity.ClonedPlugin
	d := &Definition{Source: source, storedRole: pdk.RolePolicy}
	c := &code{}

	// A member of the wrong type stays empty, and the plugin then does not load.
	if source.Kind == entity.KindClonedPlugins {
		_ = json.Unmarshal([]byte(source.Body), &cloned)
		d.Name = cloned.Name
		d.Ref = cloned.Ref
		c.clone, c.err = f.clone(&cloned)
		if c.err == nil {
			c.plugin = c.clone
		}
	} else {
		_ = json.Unmarshal([]byte(source.Body), &custom)
		d.Name = custom.Name
		if role, ok := pdk.RoleNamed(custom.Role); ok {
			d.storedRole = role
		}
		c.load = func() (*pdk.Plugin, error) { return f.loadLua(&custom) }
	}

	content, _ := json.Marshal([]any{source.Kind, d.Name, cloned.Ref, cloned.Priority, custom.Schema, custom.Handler}) // these types always encode
	c.digest = sha256.Sum256(content)
	if same := known.Get(d.Name); same.Digest() == c.digest {
		d.code = same.code
	} else {
		d.code = f.shared(d.Name, c)
	}
	return d
}

// shared returns the latest code of a name if that equals c. Otherwise c becomes the latest.
func (f *Definer) shared(name string, c *code) *code {
	f.mu.Lock()
	defer f.mu.Unlock()

	if latest := f.latest[name]; latest != nil && latest.digest == c.digest {
		return latest
	}
	if len(f.latest) == maxLatest {
		clear(f.latest)
	}
	f.latest[name] = c
	return c
}

// clone returns a copy of a bundled plugin under another name. If the original is not enabled, it returns an error too.
func (f *Definer) clone(e *entity.ClonedPlugin) (*pdk.Plugin, error) {
	original := f.installed.Bundled().ByName(e.Ref)
	if original == nil || !original.Traits.Cloneable {
		return nil, schema.Violate("ref", fmt.Sprintf("plugin '%s' cannot be cloned; expected one of: %s", schema.Shorten(e.Ref), f.cloneable()))
	}

	clone := *original
	clone.Name = e.Name
	clone.Traits.CloneOf = original.Name
	if e.Priority != nil {
		clone.Priority = *e.Priority
		clone.Traits.Stage = nil
	}

	if enabled := f.installed.ByName(e.Ref); enabled == nil || enabled.Schema != original.Schema {
		return &clone, schema.Violate("ref", fmt.Sprintf("the bundled plugin '%s' is not enabled; see the setting plugins", e.Ref))
	}
	return &clone, nil
}

func (f *Definer) cloneable() string {
	bundled := f.installed.Bundled()
	names := slices.DeleteFunc(bundled.Names(), func(name string) bool { return !bundled.ByName(name).Traits.Cloneable })
	return strings.Join(names, ", ")
}
