package diagnose

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// A record has up to maxHeaders headers. Their names and values are cut at these lengths in bytes.
const (
	maxHeaders     = 64
	maxHeaderName  = 64
	maxHeaderValue = 256
)

// upstreamHeaders returns the headers of the last try, without what logs or reasons would hide.
func (f *Facts) upstreamHeaders(x *pdk.Exchange) (list []requestlog.Header) {
	add := func(name, value string) {
		value = maskLikelySecrets(name, redact.Configs(f.Plugins, record.RedactHeader(x, name, value)))
		list = append(list, requestlog.Header{Name: shortCopy(name, maxHeaderName), Value: shortCopy(value, maxHeaderValue)})
	}

	if host := f.Call.ShownHost(x); host != "" {
		add("Host", host)
	}
	fields := x.Request.Header.Fields()
	for i, field := range fields {
		if len(list) == maxHeaders {
			return append(list, requestlog.Header{Name: "...", Value: fmt.Sprintf("%d more", len(fields)-i)})
		}
		add(field.Name, field.Value)
	}
	return list
}

// jwtPattern matches a signed or encrypted token, whose header starts with {".
var jwtPattern = regexp.MustCompile(`eyJ[\w-]+(\.[\w=-]*){2,}`)

// maskLikelySecrets hides the credentials for a backend that no plugin has named: tokens, and what a URL may carry.
func maskLikelySecrets(name, value string) string {
	if pdk.EqualFold(name, "Sec-WebSocket-Protocol") && strings.Contains(value, ",") { // the only header that a browser can put a token in
		return record.Redacted
	}
	return mask.String(jwtPattern.ReplaceAllLiteralString(value, record.Redacted), schema.Public)
}

// shortCopy returns text, cut at limit, in memory that outlives the request.
func shortCopy(text string, limit int) string {
	if len(text) > limit {
		return text[:limit] + "..."
	}
	return strings.Clone(text)
}
