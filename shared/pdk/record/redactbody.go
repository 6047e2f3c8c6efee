package record

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// RedactBody masks the secret fields and values in a JSON, form or multipart body, which may be cut off. Like the
// authentication plugins, it looks for fields only at the top level.
//
// For bundled plugins.
func RedactBody(x *pdk.Exchange, body string) string {
	if x.Secrets.IsEmpty() {
		return body
	}

	switch {
	case strings.HasPrefix(strings.TrimLeft(body, " \t\r\n"), "{"):
		body = redactMembers(x, body)
	case strings.HasPrefix(strings.ToLower(x.Request.Header.Get("Content-Type")), "multipart/"):
		body = redactMultipart(x, body)
	default:
		body = redactForm(x, body)
	}

	for _, secret := range x.Secrets.Values() {
		if len(secret) < MinEmbeddedSecret {
			continue
		}
		quoted := AppendString(nil, secret)
		for _, form := range []string{secret, string(quoted[1 : len(quoted)-1]), url.QueryEscape(secret), string(pdk.AppendEscaped(nil, secret))} {
			body = strings.ReplaceAll(body, form, Redacted)
		}
	}
	return body
}

func isSecretField(x *pdk.Exchange, name, value string) bool {
	return x.Secrets.IsField(name) && !isOrdinaryCode(name, value)
}

func redactMembers(x *pdk.Exchange, object string) string {
	var b strings.Builder
	copied := 0
	gjson.Parse(object).ForEach(func(name, value gjson.Result) bool {
		if isSecretField(x, name.Str, value.Raw) {
			b.WriteString(object[copied:value.Index])
			b.WriteString(`"` + Redacted + `"`)
			copied = value.Index + len(value.Raw)
		}
		return true
	})
	if copied == 0 {
		return object
	}
	return b.String() + object[copied:]
}

func redactForm(x *pdk.Exchange, form string) string {
	return redactParts(x, form, "&", func(field string) string {
		name, value, _ := strings.Cut(field, "=")
		if value != "" && isSecretField(x, pdk.Unescape(&x.Text, name), value) {
			return x.Text.Concat(name, "=", Redacted)
		}
		return field
	})
}

var partName = regexp.MustCompile(`(?i);\s*name="?([^";\r\n]*)`)

func redactMultipart(x *pdk.Exchange, body string) string {
	return redactParts(x, body, "\r\n--", func(part string) string {
		headers, value, found := strings.Cut(part, "\r\n\r\n")
		if !found {
			return part
		}
		if name := partName.FindStringSubmatch(headers); name != nil && isSecretField(x, name[1], value) {
			return x.Text.Concat(headers, "\r\n\r\n", Redacted)
		}
		return part
	})
}
