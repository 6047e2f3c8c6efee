package entities

import (
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/render"
)

// addSchemaRoutes registers the endpoints that return schemas and validate objects against them.
func (a *API) addSchemaRoutes() {
	a.router.Get("/schemas/{name}", func(c *rest.Call) (rest.Response, error) {
		s, err := a.lookupSchema(c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}
		rendered, err := renderSchema(c, a.o.Dialect.Published(s))
		if err != nil {
			return rest.Response{}, err
		}
		return rest.PageResponse(rendered)
	})

	a.router.Add("/schemas/{db_entity_name}/validate", map[string]rest.Handler{http.MethodPost: func(c *rest.Call) (rest.Response, error) {
		def, err := a.lookupKind(c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}
		return a.validate(c, def)
	}})

	a.addSubschemaRoutes("plugins", "plugin")
	a.addSubschemaRoutes("vaults", "vault")
	a.addPartialRoutes()

	a.router.Get("/schemas/filters/{name}", func(c *rest.Call) (rest.Response, error) {
		if s, found := a.o.Filters.Schema(c.Params[0]); found {
			return rest.OK(s)
		}
		return rest.MessageResponse(http.StatusNotFound, "Filter '"+c.Params[0]+"' not found"), nil
	})

	a.router.Get("/plugins/schema/{name}", func(c *rest.Call) (rest.Response, error) {
		s, found := a.o.Plugins.Schema(c.Params[0])
		if !found {
			return rest.Response{}, rest.NewError(http.StatusNotFound, "No plugin named '"+c.Params[0]+"'")
		}
		return rest.OK(configOf(render.Schema(a.o.Dialect.Published(s))))
	})
}

// renderSchema renders the fields that Kong 3.9 has, or all fields with extra=true. Extras are opt-in
// because decK fills in the default of every field that it is shown.
func renderSchema(c *rest.Call, s *schema.Schema) (schema.Object, error) {
	extra, err := c.WantsExtras()
	if extra {
		return render.WithExtras(s), nil
	}
	return render.Schema(s), err
}

func (a *API) lookupSchema(name string) (*schema.Schema, error) {
	for _, s := range a.o.OtherSchemas {
		if s.Name == name {
			return s, nil
		}
	}
	def, err := a.lookupKind(name)
	if err != nil {
		return nil, err
	}
	return def.Schema, nil
}

func (a *API) lookupKind(name string) (*entity.Def, error) {
	// Hide the schema of group overrides. decK requests it on every sync, and open-source Kong does not
	// have it.
	if def := a.o.Kinds.ByKind(name); def != nil && (name != kindGroupOverrides || a.o.Dialect != nil) {
		return def, nil
	}
	return nil, rest.NewError(http.StatusNotFound, "No entity named '"+name+"'")
}

// addSubschemaRoutes registers the schema endpoints of a kind that has subschemas.
func (a *API) addSubschemaRoutes(kindName, noun string) {
	def := a.o.Kinds.ByKind(kindName)
	if def == nil || def.Schema.Subschema == nil {
		return
	}

	a.router.Get("/schemas/"+kindName+"/{name}", func(c *rest.Call) (rest.Response, error) {
		s, found := def.Schema.Subschema(c.Params[0])
		if !found {
			return rest.Response{}, rest.NewError(http.StatusNotFound, "No "+noun+" named '"+c.Params[0]+"'")
		}

		published, err := schemaFor(c, def, a.o.Dialect.Published(s))
		if err != nil {
			return rest.Response{}, err
		}
		rendered, err := renderSchema(c, published)
		if err != nil {
			return rest.Response{}, err
		}

		extra, _ := c.WantsExtras() // renderSchema has checked it
		if p := a.o.Plugins.ByName(s.Name); extra && p != nil && p.CheckLogOnly() == nil {
			rendered["supports_log_only"] = true
		}
		if err := a.addSupportedPartials(c, rendered, s.Name); err != nil {
			return rest.Response{}, err
		}
		return rest.PageResponse(rendered)
	})

	a.router.Add("/schemas/"+kindName+"/validate", map[string]rest.Handler{http.MethodPost: func(c *rest.Call) (rest.Response, error) {
		return a.validate(c, def)
	}})
}

func (a *API) validate(c *rest.Call, def *entity.Def) (rest.Response, error) {
	in, err := c.DecodeBody(def.Schema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	if err := c.Catalog().Validate(def, in); err != nil {
		return rest.Response{}, err
	}
	return rest.MessageResponse(http.StatusOK, "schema validation successful"), nil
}

// configOf returns the config part of a rendered schema.
func configOf(rendered schema.Object) schema.Object {
	list, _ := rendered["fields"].([]any)
	for _, f := range list {
		named, _ := f.(schema.Object)
		if config, ok := named["config"].(schema.Object); ok {
			return config
		}
	}
	return schema.Object{}
}
