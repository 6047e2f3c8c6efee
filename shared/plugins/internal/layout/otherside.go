package layout

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The headers that belong to only one side of an exchange. Some servers respond with Authorization or X-Forwarded-For.
const (
	responseHeaders = "Server X-Powered-By X-AspNet-Version X-Kong-Proxy-Latency X-Kong-Upstream-Latency Set-Cookie WWW-Authenticate " +
		"Strict-Transport-Security Content-Security-Policy X-Frame-Options X-Content-Type-Options Access-Control-Allow-Origin"
	requestHeaders = "Cookie User-Agent Referer Origin Accept-Language"
)

// RemovedResponseHeader is the [trait.Plugin.IgnoredInput] of a plugin whose remove.headers edits requests.
func RemovedResponseHeader(config schema.Object) []trait.IgnoredInput {
	return removedFromOtherSide(config, "response", responseHeaders)
}

// RemovedRequestHeader is the [trait.Plugin.IgnoredInput] of a plugin whose remove.headers edits responses.
func RemovedRequestHeader(config schema.Object) []trait.IgnoredInput {
	return removedFromOtherSide(config, "request", requestHeaders)
}

func removedFromOtherSide(config schema.Object, side, headers string) []trait.IgnoredInput {
	removed := schema.Get(config, "remove.headers")
	for name := range strings.FieldsSeq(headers) {
		if trait.AnyString(removed, func(entry string) bool { return strings.EqualFold(RemovedName(entry), name) }) {
			return []trait.IgnoredInput{{
				What:   fmt.Sprintf("the %s header of a %s", name, side),
				Reason: fmt.Sprintf("its config.remove.headers does not apply to %ss", side),
				Fix:    fmt.Sprintf("Remove the header with a %s transformer.", side),
			}}
		}
	}
	return nil
}
