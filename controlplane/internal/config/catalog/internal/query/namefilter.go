package query

import (
	"bytes"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// nameFields returns the fields that a name filter searches: the endpoint key and "name".
func nameFields(k *model.Kind) []string {
	var out []string
	for _, name := range []string{k.Schema.EndpointKey, "name"} {
		f := k.Schema.Field(name)
		isString := name != "" && f != nil && f.Type == schema.String
		isDuplicate := len(out) > 0 && out[0] == name
		if isString && !isDuplicate {
			out = append(out, name)
		}
	}
	return out
}

// nameContains reports whether one of an entity's name fields contains part, ignoring case.
func nameContains(k *model.Kind, o schema.Object, part string) bool {
	for _, name := range nameFields(k) {
		if value, _ := o[name].(string); containsFold(value, part) {
			return true
		}
	}
	return false
}

func containsFold(s, part string) bool {
	return strings.Contains(strings.ToLower(s), strings.ToLower(part))
}

// idsContaining returns up to limit IDs, starting after the given one, of entities whose name may
// contain part. It scans the stored bodies, which is much cheaper than decoding them. The caller must
// filter out false positives.
func idsContaining(k *model.Kind, tx store.Tx, part, after string, limit int) ([]string, error) {
	var keys [][]byte
	for _, name := range nameFields(k) {
		keys = append(keys, []byte(`"`+name+`":"`))
	}
	lower := strings.ToLower(part)
	var ids []string
	err := tx.List(k.Name, after, model.NoLimit, func(id string, body []byte) bool {
		for _, key := range keys {
			if bodyContains(body, key, lower) {
				ids = append(ids, id)
				break
			}
		}
		return len(ids) < limit
	})
	return ids, err
}

// bodyContains reports whether a JSON string that follows key may contain the lower-case substring
// lower. A string with an escape sequence always matches, because it would have to be decoded.
func bodyContains(body, key []byte, lower string) bool {
	for {
		i := bytes.Index(body, key)
		if i < 0 {
			return false
		}
		body = body[i+len(key):]
		end := bytes.IndexByte(body, '"')
		if end < 0 {
			return false
		}
		value := body[:end]
		if bytes.IndexByte(value, '\\') >= 0 || containsFold(string(value), lower) {
			return true
		}
		body = body[end:]
	}
}
