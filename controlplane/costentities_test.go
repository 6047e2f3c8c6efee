package controlplane

import (
	"maps"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// walkEntities calls the endpoints that are generated from the schemas. Each kind's parent has parentID.
func (w *costWalk) walkEntities(subjects []inputSubject) {
	w.prepare("POST /consumers/p/oauth2 " + `{"id":"` + parentID + `","name":"parent"}`)
	bases := map[string]schema.Object{}
	for _, s := range subjects {
		bases[s.name] = s.base
	}
	bases["filter_chains"] = mustObject(w.t, `{"filters":[{"name":"idle"}]}`)

	endpoints := w.endpoints()
	for _, def := range w.kinds.All() {
		if def.Schema.NoAdmin || def.Kind() == "tags" {
			continue
		}
		body := schema.Object{"id": subjectID}
		maps.Copy(body, bases[def.Kind()])
		fillRequired(def.Schema.FieldsOf(body), body)

		top := "/" + def.Schema.Collection()
		valid := body
		for _, f := range def.Schema.Fields {
			if f.Type != schema.Foreign {
				continue
			}
			valid = maps.Clone(body)
			valid[f.Name] = schema.Object{"id": parentID}

			reference := ""
			if !def.Schema.NoTopLevel && def != entity.SNIs && slices.Contains(endpoints, top+"/{"+def.Kind()+"}/"+f.Name) {
				reference = top + "/" + subjectID + "/" + f.Name
			}
			parent := w.kinds.ByKind(f.Reference).Schema.Collection()
			w.walkCollection("/"+parent+"/"+parentID+"/"+def.Schema.Nested(), valid, reference)
		}
		if !def.Schema.NoTopLevel {
			w.walkCollection(top, valid, "")
		}
	}
}

// walkCollection takes an entity from its creation to its deletion. reference is the path from it to its parent, or "".
func (w *costWalk) walkCollection(path string, body schema.Object, reference string) {
	item := path + "/" + subjectID
	w.flat("POST " + path + " " + jsonOf(body))
	w.lists(1, path+"?size=1")
	w.flat("GET "+item, "PATCH "+item, "PUT "+item+" "+jsonOf(body))

	if reference != "" {
		parent := w.flat("GET " + reference)
		w.flat("PATCH "+reference, "PUT "+reference+" "+jsonOf(parent))
		w.refused(http.StatusMethodNotAllowed, "DELETE "+reference)
	}

	if path == "/consumer_groups" {
		w.grows(mayLiftDenial, "DELETE "+item)
		return
	}
	w.flat("DELETE " + item)
}
