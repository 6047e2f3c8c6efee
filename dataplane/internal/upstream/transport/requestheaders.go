package transport

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

var (
	errInvalidMethod = errors.New("method of the upstream request is not a token")
	errInvalidTarget = errors.New("path or query of the upstream request has a byte that needs escaping")
	errInvalidHeader = errors.New("header of the upstream request has an invalid name or a control byte")
)

// appendRequestHeaders appends the request line and headers of the upstream request. length is the body
// length, or -1 for a chunked body.
func appendRequestHeaders(b []byte, x *pdk.Exchange, upgrade bool, key *EndpointKey, length int64) ([]byte, error) {
	u := &x.Upstream
	if !message.ValidMethod(u.Method) {
		return b, errInvalidMethod
	}
	b = append(b, u.Method...)
	b = append(b, ' ')

	path := u.Path
	if path == "" {
		path = "/"
	}
	toProxy := key.Proxy.readsRequests()
	if toProxy {
		if path[0] != '/' {
			return b, errInvalidTarget
		}
		// The URI is not built from the Host header, because a client could then choose the server.
		b = append(b, "http://"...)
		b = append(b, strings.TrimSuffix(key.Address, ":80")...)
	}

	b = append(b, path...)
	if !message.ValidTarget(path) || hasInvalidQuery(u) {
		return b, errInvalidTarget
	}
	if u.HasQuery {
		b = append(b, '?')
		b = append(b, u.RawQuery...)
	}

	host := u.HostHeader
	if host == "" {
		host = cmp.Or(key.ServerName, key.Address)
	}
	if !message.ValidValue(host) {
		return b, errInvalidHeader
	}
	b = append(b, " HTTP/1.1\r\nHost: "...)
	b = append(b, host...)

	if upgrade {
		b = append(b, "\r\nConnection: keep-alive, Upgrade\r\n"...)
	} else {
		b = append(b, "\r\nConnection: keep-alive\r\n"...)
	}
	if toProxy {
		b = key.Proxy.appendAuthorization(b)
	}

	framed := false
	for i, fields := 0, x.Request.Header.Fields(); i < len(fields); i++ {
		f := &fields[i]
		switch classifyHeader(f.Name) {
		case headerGateway:
		case headerManaged:
			continue
		case headerForwarded:
			if toProxy && pdk.EqualFold(f.Name, "Proxy-Authorization") {
				continue
			}
			if !message.ValidName(f.Name) {
				return b, errInvalidHeader
			}
		case headerUpgrade:
			if !upgrade {
				continue
			}
		case headerContentLength:
			if !framed {
				framed = true
				b = appendFraming(b, length)
			}
			continue
		}

		if !message.ValidValue(f.Value) {
			return b, errInvalidHeader
		}
		b = append(b, f.Name...)
		b = append(b, ':', ' ')
		b = append(b, f.Value...)
		b = append(b, '\r', '\n')
	}

	if !framed && (length != 0 || x.Request.Body != nil) { // a body that arrived chunked may be empty
		b = appendFraming(b, length)
	}
	return append(b, '\r', '\n'), nil
}

// hasInvalidQuery reports whether the query has a byte that needs escaping.
func hasInvalidQuery(u *pdk.Upstream) bool {
	return u.HasQuery && u.RawQuery != "" && !message.ValidTarget(u.RawQuery)
}

func appendFraming(b []byte, length int64) []byte {
	if length < 0 {
		return append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	b = append(b, "Content-Length: "...)
	b = strconv.AppendInt(b, length, 10)
	return append(b, '\r', '\n')
}

// Header classes, which determine how a client header is written upstream.
const (
	headerForwarded = iota
	headerGateway   // forwarded too; the gateway adds it, so its name needs no check
	headerManaged
	headerContentLength
	headerUpgrade
)

func classifyHeader(name string) int {
	switch name {
	case "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Path", "X-Forwarded-Prefix",
		"X-Real-IP", "Via", "X-Kong-Request-Id", "X-Consumer-ID", "X-Consumer-Username", "X-Consumer-Custom-ID", "X-Credential-Identifier":
		return headerGateway
	}

	switch len(name) {
	case 4:
		if pdk.EqualFold(name, "Host") {
			return headerManaged
		}
	case 6:
		if pdk.EqualFold(name, "Expect") {
			return headerManaged
		}
	case 7:
		if pdk.EqualFold(name, "Upgrade") {
			return headerUpgrade
		}
	case 14:
		if pdk.EqualFold(name, "Content-Length") {
			return headerContentLength
		}
	case 10, 16, 17:
		if message.HopByHop(name) {
			return headerManaged
		}
	}
	return headerForwarded
}
