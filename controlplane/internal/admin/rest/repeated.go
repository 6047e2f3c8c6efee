package rest

import (
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// refuseRepeatedKey refuses a JSON body in which an object has a key with two values.
func refuseRepeatedKey(body []byte) error {
	path := hint.RepeatedKey(body)
	if path == nil {
		return nil
	}
	return NewError(http.StatusBadRequest, schema.Shorten(strings.Join(hint.Steps(path), "."))+": "+hint.Repeated)
}
