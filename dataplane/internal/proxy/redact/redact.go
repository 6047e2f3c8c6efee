// Package redact finds the secret values of a request, which package record then masks, and keeps them out of errors and reasons.
package redact

import (
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Failure returns the text of an error or panic for the log, without the secrets of the request or of the
// plugins that may have caused it.
func Failure(x *pdk.Exchange, failure any, plugins ...*plan.Instance) string {
	return requestlog.Secrets(x).Redact(Configs(plugins, fmt.Sprint(failure)))
}

// Configs returns a message without the secrets of any of the request's plugins.
func Configs(plugins []*plan.Instance, message string) string {
	for _, i := range plugins {
		message = i.Redact(message)
	}
	return message
}

// Reason returns what operators see of a plugin's reason or, if there is none, of its message for the client.
func Reason(x *pdk.Exchange, i *plan.Instance, reason, message string) string {
	if reason != "" {
		return i.Redact(reason)
	}
	return requestlog.Mask(x, i.Redact(message))
}

// Ending removes the secrets of the plugin that ended the exchange from its reason.
func Ending(plugins []*plan.Instance, e *pdk.Ending) {
	for _, i := range plugins {
		if i.Entity.ID == e.PluginID {
			e.Message = i.Redact(e.Message)
			e.Reason = i.Redact(e.Reason)
		}
	}
}
