package llm

import (
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Authorship tells the operator's text in a prompt from the client's. The plugins that add text fill it in for the guard.
type Authorship struct {
	// Added are the messages and the parts of a system prompt that [Authorship.Decorate] has added.
	Added []any
	// Template is the text around the placeholders of the template that was rendered, and Values what the client put in them.
	Template, Values []string
}

// AuthorshipOf returns the record of a request, which lasts for the access phase.
func AuthorshipOf(x *pdk.Exchange) *Authorship {
	a, ok := x.Authorship.(*Authorship)
	if !ok {
		a = new(Authorship)
		x.Authorship = a
	}
	return a
}

// RemoveAdded removes what [Authorship.Decorate] has added from a decoded request.
func (a *Authorship) RemoveAdded(request Object) {
	if len(a.Added) == 0 {
		return
	}

	isAdded := func(element any) bool {
		return slices.ContainsFunc(a.Added, func(added any) bool { return reflect.DeepEqual(added, element) })
	}
	remove := func(o Object, name string) {
		if elements := list(o[name]); elements != nil {
			o[name] = slices.DeleteFunc(elements, isAdded)
		}
	}

	for _, name := range conversationMembers {
		remove(request, name)
	}
	remove(request, "system")
	for _, name := range nativeLayouts[Gemini].system {
		remove(object(request[name]), "parts")
	}
}
