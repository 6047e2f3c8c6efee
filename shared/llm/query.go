package llm

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Argument is one of a query that a call needs. Those with Keep leave what is there.
type Argument struct {
	Name, Value string
	Keep        bool
}

// Arguments are those that the provider needs besides the client's.
func (c *Call) Arguments() []Argument {
	var out []Argument
	// Azure's v1 API has no dated versions.
	url := c.Model.Options.UpstreamURL
	if v1 := c.RouteType == Responses && !strings.Contains(url, "/openai/responses"); c.Model.Provider == "azure" && !v1 {
		out = append(out, Argument{"api-version", c.Model.Options.AzureAPIVersion, true})
	}
	if a := &c.Auth; a.ParamLocation == "query" && a.ParamName != "" {
		out = append(out, Argument{a.ParamName, a.ParamValue, a.AllowOverride})
	}
	return out
}

// Query adds arguments to a query.
func Query(t *pdk.Text, raw string, add []Argument) string {
	for _, a := range add {
		if _, there := pdk.QueryArg(raw, a.Name); there && a.Keep {
			continue
		}
		raw = pdk.WithoutQueryArg(t, raw, a.Name)
		b := []byte(raw)
		if len(b) > 0 {
			b = append(b, '&')
		}
		b = append(pdk.AppendEscaped(b, a.Name), '=')
		raw = string(pdk.AppendEscaped(b, a.Value))
	}
	return raw
}

// Credential puts the parameter that tells who calls into a body that has none from sent, or
// whose own does not count.
func (c *Call) Credential(body, sent Object) {
	a := &c.Auth
	if a.ParamLocation != "body" || a.ParamName == "" {
		return
	}
	body[a.ParamName] = a.ParamValue
	if own := sent[a.ParamName]; own != nil && a.AllowOverride {
		body[a.ParamName] = own
	}
}
