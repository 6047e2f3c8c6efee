package admin

import (
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
)

// OpenAPI returns the document without a request, which the API would count.
func (a *API) OpenAPI() ([]byte, error) { return rest.EncodeJSON(a.openAPI()) }

// Patterns lists the API's paths.
func (a *API) Patterns() string { return strings.Join(a.router.Paths, " ") }
