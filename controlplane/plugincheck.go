package controlplane

import (
	"bytes"
	"math"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pluginCheck refuses the plugin configs that do not build. Releases up to 0.4.0 accepted any config with a vault
// reference, so an error in such a config is tolerated if the gateway started with it. These errors must neither
// prevent the start nor block a write of the whole configuration. Data planes hold such configs back.
type pluginCheck struct {
	build catalog.PluginCheck
	// loadingFile is set while declarative_config is loaded.
	loadingFile atomic.Bool

	// stored holds the stored plugins that have vault references. They are built only once check meets such an error.
	stored      [][]byte
	checkStored sync.Once
	// tolerated is a set of the results of mistakeOf.
	tolerated sync.Map
}

// checkEnv is the pdk.Env in which the control plane builds plugin configs.
type checkEnv struct {
	pdk.Env

	settings *settings.Settings
}

// OwnFile judges a path on this machine. Each data plane does the same on its own.
func (e checkEnv) OwnFile(path string) bool { return e.settings.OwnFile(path) }

// loadCheck returns the value of pluginCheck.build.
func (c *ControlPlane) loadCheck(luaPool *lua.Pool) catalog.PluginCheck {
	return catalog.PluginLoadCheckIn(checkEnv{hostenv.Validating(nil, luaPool), c.s})
}

func (p *pluginCheck) readStored(tx store.Tx) error {
	return tx.List("plugins", "", math.MaxInt, func(_ string, body []byte) bool {
		if bytes.Contains(body, []byte("{vault://")) {
			p.stored = append(p.stored, bytes.Clone(body))
		}
		return true
	})
}

func (p *pluginCheck) check(plugins *pluginset.Set, o schema.Object) error {
	err := p.build(plugins, o)
	if !catalog.IsBesideReference(err) {
		return err
	}
	if p.loadingFile.Load() {
		p.tolerated.Store(mistakeOf(o, err), true)
	}
	p.checkStored.Do(func() { p.tolerateStored(plugins) })
	if _, ok := p.tolerated.Load(mistakeOf(o, err)); ok {
		return nil
	}
	return err
}

func (p *pluginCheck) tolerateStored(plugins *pluginset.Set) {
	for _, body := range p.stored {
		o, _ := schema.DecodeObject(body) // an invalid body names no plugin
		if err := p.build(plugins, o); catalog.IsBesideReference(err) {
			p.tolerated.Store(mistakeOf(o, err), true)
		}
	}
	p.stored = nil
}

// mistakeOf returns the key of an error in tolerated. It omits the plugin's ID, because a declarative file may have none.
func mistakeOf(o schema.Object, err error) string {
	return schema.GetString(o, "name") + ": " + err.Error()
}
