package declarative

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addDefinitions adds the entities that define plugins. The rest of the document is then read with their schemas:
// for example, version: 1.10 in a config is text if the plugin's field is.
func (f *flattener) addDefinitions(top schema.Object) error {
	for _, kind := range entity.DefinitionKinds {
		items := top[kind]
		delete(top, kind)
		if err := f.addList(f.s.names[kind], items, nil, nil); err != nil {
			return err
		}
	}

	sources, err := definitions.Declared(f.Each)
	if len(sources) == 0 {
		return err
	}

	s := *f.s
	s.o.Plugins = s.o.Plugins.With(sources)
	s.setKinds(s.o.Kinds.WithPlugins(s.o.Plugins.Schema))
	f.s = &s
	return nil
}
