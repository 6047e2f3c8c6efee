package plan

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// credentialIndex holds the names under which a plan's plugin configs read or send credentials. It includes the
// configs that are disabled or held back, because their clients still send keys. It is immutable.
type credentialIndex struct {
	byPlugin cow.Map[[]credentialName] // by plugin id
	// users counts the configs that declare a name.
	users map[credentialName]int
	// all and bySpace are derived from the keys of users.
	all     *pdk.SecretNames
	bySpace map[string]*pdk.SecretNames
}

// credentialName is one name of a config's Traits.Credentials, or the fact that it has unnamed ones.
type credentialName struct {
	space, name    string
	local, unnamed bool
}

// AllSecretNames returns the names to mask in a request that has no route, and so may have been meant for any. It may be nil.
func (p *Plan) AllSecretNames() *pdk.SecretNames { return p.credentials.all }

// SecretNames returns the names to mask in every request of a workspace. It may be nil.
func (p *Plan) SecretNames(space string) *pdk.SecretNames { return p.credentials.bySpace[space] }

// credentialsOf returns the names of a config. i is nil if the config does not run.
func (r *registry) credentialsOf(e *entity.Plugin, space string, i *Instance) (names []credentialName) {
	add := func(list []string, local bool) {
		for _, name := range list {
			names = append(names, credentialName{space: space, name: name, local: local})
		}
	}

	hasLogin := i != nil && i.Phases.Login != nil
	if hasLogin {
		add(i.Phases.Login.Reads, false)
	}

	bundled := r.bundled.ByName(e.Name) // also for a plugin that replaces it
	unnamed := bundled == nil && i != nil && !hasLogin && controlsAccess(i.Plugin)
	if bundled != nil && bundled.Traits.Credentials != nil {
		declared := bundled.Traits.Credentials(e.Config)
		add(declared.Read, false)
		add(declared.Local, true)
		unnamed = declared.Unnamed
	}
	if unnamed {
		names = append(names, credentialName{space: space, local: true, unnamed: true})
	}
	return names
}

// localSecretNames returns the names to mask only where a config applies, or nil.
func (r *registry) localSecretNames(i *Instance) *pdk.SecretNames {
	names := r.credentialsOf(i.Entity, i.Workspace, i)
	return secretNamesOf(slices.DeleteFunc(names, func(c credentialName) bool { return !c.local }))
}

func secretNamesOf(list []credentialName) *pdk.SecretNames {
	if len(list) == 0 {
		return nil
	}
	var names []string
	unnamed := false
	for _, c := range list {
		names = append(names, c.name)
		unnamed = unnamed || c.unnamed
	}
	return pdk.NewSecretNames(names, unnamed)
}

// reindexCredentials applies the changed plugin configs to the plan's credentialIndex.
func (n *buildState) reindexCredentials(p *Plan) {
	byPlugin := n.from.credentials.byPlugin.Edit()
	users := map[credentialName]int{}
	for _, c := range n.changes["plugins"] {
		var after []credentialName
		if e, _ := c.value.(*entity.Plugin); e != nil {
			i, _ := p.instances.Get(c.id)
			after = n.registry.credentialsOf(e, n.spaces["plugins"][c.id], i)
		}
		before, _ := byPlugin.Get(c.id)
		if slices.Equal(before, after) {
			continue
		}

		for _, name := range before {
			users[name]--
		}
		for _, name := range after {
			users[name]++
		}
		if after == nil {
			byPlugin.Delete(c.id)
		} else {
			byPlugin.Set(c.id, after)
		}
	}

	p.credentials = n.from.credentials
	p.credentials.byPlugin = byPlugin.Done()
	if len(users) == 0 {
		return
	}
	for name, count := range n.from.credentials.users {
		users[name] += count
	}
	maps.DeleteFunc(users, func(_ credentialName, count int) bool { return count == 0 })
	p.credentials.setUsers(users)
}

func (c *credentialIndex) setUsers(users map[credentialName]int) {
	read := map[string][]credentialName{}
	for name := range users {
		if !name.local {
			read[name.space] = append(read[name.space], name)
		}
	}

	c.users = users
	c.all = secretNamesOf(slices.Collect(maps.Keys(users)))
	c.bySpace = map[string]*pdk.SecretNames{}
	for space, names := range read {
		c.bySpace[space] = secretNamesOf(names)
	}
}
