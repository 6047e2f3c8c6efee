package rest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// MisplacedFlagError returns the 400 for a flag outside the query. what is "header" or "field".
func MisplacedFlagError(what, name string) error {
	return NewError(http.StatusBadRequest, fmt.Sprintf("unexpected %s %q: flags such as dry_run and merge belong in the query", what, schema.Shorten(name)))
}

// refuseMisplacedDryRun rejects a request that has a dry run flag in a header, or in a body that the
// endpoint might not read. Otherwise the flag would be ignored and the write applied.
func (c *Call) refuseMisplacedDryRun(e *Endpoint) error {
	for name := range c.Request.Header {
		if mentionsDryRun(name) {
			return MisplacedFlagError("header", name)
		}
	}
	writesEntity := e.Generated && c.Request.Method != http.MethodDelete
	checksOwnBody := writesEntity || slices.Contains([]string{PathBatch, PathRollouts}, e.Pattern)
	if checksOwnBody || TakesDocument(e.Pattern) {
		return nil
	}
	body, err := c.ReadBody(c.server.o.MaxBody)
	if err != nil {
		return BodyReadError(err)
	}
	c.Request.Body = io.NopCloser(bytes.NewReader(body))
	return RefuseDryRunField(c.fieldNames(body))
}

// RefuseDryRunField returns a MisplacedFlagError if one of a body's top-level fields asks for a dry run.
func RefuseDryRunField(names []string) error {
	for _, name := range names {
		if mentionsDryRun(name) {
			return MisplacedFlagError("field", name)
		}
	}
	return nil
}

// fieldNames returns the top-level field names of a body. It does not rely on the media type to
// distinguish JSON from a form, because curl -d labels every body as a form.
func (c *Call) fieldNames(body []byte) (names []string) {
	if o, err := decodeJSONObject(body); err == nil {
		for name := range o {
			names = append(names, name)
		}
		return names
	}
	var pairs []schema.Pair
	if media, params := c.MediaType(); media == MediaMultipart {
		pairs, _ = multipartPairs(string(body), params["boundary"]) // an endpoint that reads it reports the error
	} else if !HasTooManyArguments(string(body)) {
		pairs = schema.ParseForm(string(body))
	}
	for _, pair := range pairs {
		names = append(names, pair.Name)
	}
	return names
}
