package nginx

import (
	"strconv"
	"strings"
)

// The default of large_client_header_buffers, in ingress-nginx and in Sluice.
const (
	defaultHeaderBuffers = "4 8k"
	headerBuffersSetting = "nginx_http_large_client_header_buffers"
)

// clientTimeouts are the directives that cut off slow clients. Each has a setting of the data planes.
var clientTimeouts = namesOf(`client_header_timeout client_body_timeout send_timeout`)

// limitSetting returns the setting, as "name = value", with which the data planes accept the requests that a
// directive lets nginx accept. It returns "" if the directive needs none.
func limitSetting(d directive) string {
	value := strings.Join(d.Args, " ")
	switch {
	case d.Name == "large_client_header_buffers" && !strings.EqualFold(value, defaultHeaderBuffers):
		return headerBuffersSetting + " = " + value
	case d.Name == "client_header_buffer_size":
		return firstBufferSetting(value, defaultHeaderBuffers)
	case clientTimeouts.has(d.Name):
		return "nginx_http_" + d.Name + " = " + value
	}
	return ""
}

// firstBufferSetting is limitSetting for the size of nginx's first header buffer. nginx accepts a line that fits
// either in that or in one of the large buffers, and Sluice has only the latter.
func firstBufferSetting(size, largeBuffers string) string {
	number, largeSize, _ := strings.Cut(largeBuffers, " ")
	first, _ := parseSize(size) // nginx would not start with an invalid size
	large, _ := parseSize(strings.TrimSpace(largeSize))
	if first <= large {
		return ""
	}
	return headerBuffersSetting + " = " + number + " " + size
}

// parseSize returns the bytes of a size such as 16k.
func parseSize(text string) (size int64, ok bool) {
	match := sizePattern.FindStringSubmatch(strings.ToLower(text))
	if match == nil {
		return 0, false
	}
	size, _ = strconv.ParseInt(match[1], 10, 32) // it saturates
	return size << map[string]int{"k": 10, "m": 20, "g": 30}[match[2]], true
}
