package declarative

import (
	"errors"
	"maps"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// spooledList is a list of entities in a large document, kept as compressed JSON. A small document uses
// []any instead.
type spooledList struct {
	texts *spool.Spool
	// nested holds the long lists below an entity, by the entity's index and then by key.
	nested map[int]schema.Object
	// spellings are those that joinSpellings has left for the entities, by index.
	spellings schema.Object
}

func (sp *splitter) newList() *spooledList { return &spooledList{texts: sp.codec.New()} }

// add appends an entity: its JSON, and the nested lists that were split off from it.
func (l *spooledList) add(text []byte, nested schema.Object) error {
	if l.texts.Len() == maxListLength {
		return limitErrorf("too many entities in one list: the limit is %d", maxListLength)
	}
	if len(nested) > 0 {
		if l.nested == nil {
			l.nested = map[int]schema.Object{}
		}
		l.nested[l.texts.Len()] = nested
	}
	l.texts.Append(text)
	return nil
}

// addValue appends a decoded entity.
func (l *spooledList) addValue(v any, nested schema.Object) error {
	if err := new(valueSize).add(v, 0); err != nil {
		return err
	}
	text, err := schema.EncodeJSON(v)
	if err != nil {
		return parseError{err}
	}
	return l.add(text, nested)
}

func isList(v any) bool {
	switch v.(type) {
	case []any, *spooledList:
		return true
	}
	return false
}

// eachItem calls fn for the elements of a []any or a *spooledList. A *spooledList is empty afterwards.
func eachItem(items any, fn func(i int, v any) error) error {
	l, spooled := items.(*spooledList)
	if !spooled {
		values, _ := items.([]any)
		for i, v := range values {
			if err := fn(i, v); err != nil {
				return err
			}
		}
		return nil
	}

	i := -1
	return l.texts.Drain(func(text []byte) error {
		i++
		v, err := decodePiece(text)
		if err != nil {
			return err
		}
		if o, ok := v.(schema.Object); ok {
			maps.Copy(o, l.nested[i])
		}
		if l.spellings != nil {
			v = joinSpellings(v, l.spellings[strconv.Itoa(i)])
		}
		return fn(i, v)
	})
}

// values decodes all elements. It is used when the list turns out to be an ordinary field rather than
// nested entities, such as the snis of a route.
func (l *spooledList) values() ([]any, error) {
	var total valueSize
	out := []any{}
	err := eachItem(l, func(_ int, v any) error {
		out = append(out, v)
		return total.add(v, 0)
	})
	return out, err
}

func decodePiece(text []byte) (any, error) {
	v, err := schema.DecodeLimited(text, maxPieceValues)
	switch {
	case errors.Is(err, schema.ErrTooManyValues):
		return nil, errPieceValues
	case errors.Is(err, schema.ErrTooDeep):
		return nil, errJSONTooDeep
	case err != nil:
		return nil, parseError{err}
	}
	return v, nil
}
