package query

import (
	"bytes"
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// listJSON is List without full decoding, which dominates the cost of a long list. It decodes only the
// fields that the filters need.
func (v *View) listJSON(tx store.Tx, k *model.Kind, o *ListOptions, size int, after string) (page Page, err error) {
	l := jsonList{v: v, tx: tx, k: k, o: o, size: size, after: after, filterFields: filterFields(k, o)}
	l.page.JSON = make([]byte, 0, 1<<16)
	l.page.Ends = make([]EntityEnd, 0, min(size, DefaultPageSize))

	if isUnfilteredList(k, o) && v.Workspace == model.DefaultWorkspace {
		var failed error
		err := tx.List(k.Name, after, model.NoLimit, func(id string, body []byte) bool {
			var more bool
			more, failed = l.add(id, body)
			return more
		})
		return l.page, errors.Join(err, failed)
	}

	for {
		ids, err := v.CandidateIDs(tx, k, o, l.after, size+1)
		if err != nil {
			return l.page, err
		}
		for _, id := range ids {
			body, err := tx.Get(k.Name, id)
			if err != nil {
				return l.page, err
			}
			if more, err := l.add(id, body); !more || err != nil {
				return l.page, err
			}
		}
		if len(ids) <= size {
			return l.page, nil
		}
	}
}

// isUnfilteredList reports whether a list has no filter other than the workspace.
func isUnfilteredList(k *model.Kind, o *ListOptions) bool {
	return o.Scope.Field == "" && len(o.Tags) == 0 && o.NameContains == ""
}

// jsonList builds a page of JSON entities.
type jsonList struct {
	v            *View
	tx           store.Tx
	k            *model.Kind
	o            *ListOptions
	size         int
	filterFields []string
	after        string // ID of the last entity visited
	n            int
	page         Page
}

// add appends an entity if it matches the filters, and reports whether the scan should continue.
func (l *jsonList) add(id string, body []byte) (more bool, err error) {
	if !l.matches(body) {
		l.after = id
		return true, nil
	}
	if l.n == l.size {
		l.page.Next = makeOffset(l.after)
		return false, nil
	}

	l.after = id
	l.n++
	if l.n > 1 {
		l.page.JSON = append(l.page.JSON, ',')
	}

	l.grow()
	if l.page.JSON, err = l.v.appendJSON(l.tx, l.k, l.page.JSON, body); err != nil {
		return false, err
	}

	l.page.Ends = append(l.page.Ends, EntityEnd{id, len(l.page.JSON)})
	return true, nil
}

// grow makes room for the rest of the page when the buffer is nearly full. Growing in append's small steps
// would leave several times the page's size as garbage.
func (l *jsonList) grow() {
	const maxStep = 1 << 20
	room := len(l.page.JSON) / l.n * 9 / 8 // for an average entity, with a margin
	if cap(l.page.JSON)-len(l.page.JSON) < room {
		l.page.JSON = slices.Grow(l.page.JSON, min(room*(l.size-l.n+1), maxStep))
	}
}

func (l *jsonList) matches(body []byte) bool {
	if len(l.filterFields) == 0 {
		return true
	}
	if len(l.filterFields) == 1 && l.filterFields[0] == schema.WorkspaceID &&
		l.v.Workspace == model.DefaultWorkspace && !bytes.Contains(body, model.WorkspaceIDKey) {
		return true // fast path for the common case
	}
	fields := schema.Peek(body, l.filterFields...)
	return l.k.InWorkspace(fields, l.v.Workspace) && matches(l.k, l.o, fields)
}

// appendJSON appends an entity in its response form.
func (v *View) appendJSON(tx store.Tx, k *model.Kind, dst, body []byte) ([]byte, error) {
	if out, ok := v.Dialect.Output(k.Schema).AppendResponse(dst, body); ok {
		return out, nil
	}
	stored, err := k.Schema.Decode(body)
	if err != nil {
		return dst, err
	}
	response, err := v.ToResponse(tx, k, stored)
	if err != nil {
		return dst, err
	}
	return schema.AppendJSON(dst, response)
}

// filterFields returns the entity fields that a list's filters read.
func filterFields(k *model.Kind, o *ListOptions) []string {
	var out []string
	if k.WorkspaceScoped {
		out = append(out, schema.WorkspaceID)
	}
	if o.Scope.Field != "" {
		out = append(out, o.Scope.Field)
	}
	if len(o.Tags) > 0 {
		out = append(out, model.FieldTags)
	}
	if o.NameContains != "" {
		out = append(out, nameFields(k)...)
	}
	return out
}
