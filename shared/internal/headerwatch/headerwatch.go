// Package headerwatch keeps pdk.Exchange.ConfiguredHeader up to date for custom code, by comparing the
// request's headers before and after a phase.
package headerwatch

import (
	"bytes"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Phase wraps a phase, which may be nil, so that the headers it sets count as configured. Headers that may hold the
// user's credentials do not count: values copied from the request, and all headers of a phase that identifies the caller.
func Phase(phase func(*pdk.Exchange) error) func(*pdk.Exchange) error { return watch(phase, false) }

// AuthenticationPhase is like Phase, but no header that the phase sets counts as configured.
func AuthenticationPhase(phase func(*pdk.Exchange) error) func(*pdk.Exchange) error {
	return watch(phase, true)
}

func watch(phase func(*pdk.Exchange) error, authenticates bool) func(*pdk.Exchange) error {
	if phase == nil {
		return nil
	}

	return func(x *pdk.Exchange) error {
		before := append(make([]pdk.Field, 0, 32), x.Request.Header.Fields()...)
		caller := x.AppendCaller(make([]byte, 0, 256))
		err := phase(x)
		identified := authenticates || !bytes.Equal(caller, x.AppendCaller(make([]byte, 0, 256)))

		rest := before // fields keep their order, so the search is short
		for _, f := range x.Request.Header.Fields() {
			switch at := slices.Index(rest, f); {
			case at >= 0:
				rest = rest[at+1:]
			case slices.Contains(before, f):
			case identified || isCopied(x, before, f.Value):
				x.ConfiguredHeader().Del(f.Name) // the PDK of Lua and plugin servers has recorded it
			default:
				x.ConfiguredHeader().Set(f.Name, f.Value)
			}
		}

		return err
	}
}

// isCopied reports whether value, without a scheme such as Bearer, was already part of the request.
func isCopied(x *pdk.Exchange, before []pdk.Field, value string) bool {
	token := value[strings.LastIndexByte(value, ' ')+1:]
	if token == x.Credential.Token || token == x.Credential.Secret || strings.Contains(x.Request.RawQuery, token) {
		return true
	}
	return slices.ContainsFunc(before, func(f pdk.Field) bool { return strings.Contains(f.Value, token) })
}
