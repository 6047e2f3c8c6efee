package oldcontroller

// brotliKeys maps Brotli's keys of the ConfigMap to the settings that all encodings share.
var brotliKeys = map[string]string{
	"brotli-min-length": "nginx_http_gzip_min_length",
	"brotli-types":      "nginx_http_gzip_types",
}

// brotliSettings returns the settings for enable-brotli. If gzip is on too, its keys give the types and the length.
func (in *Installation) brotliSettings() nodeSettings {
	if isTrue(in.config["use-gzip"]) {
		return nodeSettings{"compression_encodings": "br,gzip", "nginx_http_gzip": "on"}
	}
	return nodeSettings{
		"compression_encodings":      "br",
		"nginx_http_gzip":            "on",
		"nginx_http_gzip_proxied":    "any",
		"nginx_http_gzip_vary":       "on",
		"nginx_http_gzip_min_length": "20",
		"nginx_http_gzip_types":      gzipTypes + " application/xml+rss",
	}
}

func (in *Installation) readBrotliKey(r *Report, key, value string) {
	setting := brotliKeys[key]
	if isTrue(in.config["use-gzip"]) {
		r.warn("set "+setting+" in dataPlane.settings, if gzip's value does not suit Brotli",
			"key %s is not carried over: %s applies to all compression_encodings", key, setting)
		return
	}
	in.configure(r, key, nodeSettings{setting: value})
}
