package llm

import (
	"errors"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

var modelsPath = regexp.MustCompile(`^.*/models(?:/(.*))?$`)

// ModelsRequest reports whether a request is for the list of models or, if id is not "", for one of
// them. Such a request has no body and therefore no prompt.
func ModelsRequest(x *pdk.Exchange) (id string, ok bool) {
	if r := &x.Request; r.Method != "GET" || r.ContentLength != 0 || len(r.Buffered) > 0 {
		return "", false
	}
	found := modelsPath.FindStringSubmatch(x.Request.Path)
	if found == nil {
		return "", false
	}
	return string(pdk.AppendUnescaped(nil, found[1])), true
}

var errNoModelList = errors.New("the list of models is not available: model.name is not set, and the provider has no list in this format")

// ListModels makes the call fetch the provider's list of models or, if id is not "", one of them.
// Errors are safe to send to the client.
func (c *Call) ListModels(format, id string) error {
	if format != c.Model.format() || c.Model.Provider == "azure" || c.isVertex() {
		return errNoModelList
	}
	id, err := escapePath(id)
	if err != nil {
		return errors.New("the request path contains an invalid model id")
	}
	c.operation = strings.TrimSuffix("/models/"+id, "/")
	c.listsModels = true
	c.free = true
	return nil
}

// modelsAddress replaces the default operation at the end of address with the list of models.
func (c *Call) modelsAddress(address string) (string, error) {
	for _, ending := range []string{routes[c.RouteType].path, "/responses", "/messages", "/chat", "/models/:generateContent", "/models/:batchEmbedContents"} {
		if rest, ok := strings.CutSuffix(address, ending); ok {
			return rest + c.operation, nil
		}
	}
	return "", errNoModelList
}
