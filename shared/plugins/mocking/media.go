package mocking

import (
	"cmp"
	"encoding/json"
	"maps"
	"mime"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/oasmatch"
)

// maxAcceptEntries is how many entries of an Accept header are read.
const maxAcceptEntries = 64

// negotiate returns the key of content that an Accept header prefers, or "". JSON wins a tie.
func negotiate(accept string, content object) (best string) {
	weights := map[string]float64{}
	for _, entry := range strings.SplitN(cmp.Or(accept, "*/*"), ",", maxAcceptEntries) {
		name, parameters, _ := mime.ParseMediaType(entry)
		weights[name], _ = strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64)
	}

	bestWeight := 0.0
	for _, name := range slices.Sorted(maps.Keys(content)) {
		weight, listed := oasmatch.FindMediaType(weights, name)
		if !listed && strings.Contains(name, "*") {
			weight = 0.001 // a range in the document is the last resort
		}
		winsTie := weight > 0 && weight == bestWeight && payload.IsJSON(name) && !payload.IsJSON(best)
		if weight > bestWeight || winsTie {
			best = name
			bestWeight = weight
		}
	}

	return best
}

// serialized is an example that is the body itself.
type serialized string

// data is an example that is never JSON text, even if it is a string that looks like it.
type data struct{ value any }

// exitWithValue responds with an example. A string is the body itself, unless JSON needs it quoted. Objects
// and arrays are always sent as JSON.
func exitWithValue(x *pdk.Exchange, status int, contentType string, value any) error {
	example, isData := value.(data)
	if isData {
		value = example.value
	}
	_, isArray := value.([]any)
	isStructured := isArray || asObject(value) != nil
	if strings.Contains(contentType, "*") || (isStructured && !payload.IsJSON(contentType)) {
		contentType = "application/json"
	}

	text, isString := value.(string)
	body := []byte(text)
	verbatim := isString || value == nil
	if payload.IsJSON(contentType) {
		verbatim = !isData && json.Valid(body) && strings.ContainsAny(text, "{[")
	}
	if text, ok := value.(serialized); ok {
		body = []byte(text)
		verbatim = true
	}

	if !verbatim {
		encoded, err := pdk.EncodeJSON(value)
		if err != nil {
			return err
		}
		body = encoded
	}
	if err := x.Retain(cap(body)); err != nil {
		return err
	}
	return x.AsConfigured().ExitBody(status, contentType, body)
}
