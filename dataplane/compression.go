package dataplane

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
)

// textTypes are the media types that compression = on compresses besides text/html. Streaming types are left out,
// because each open response would hold a compressor. A pattern such as +json would also match streaming types.
const textTypes = `text/plain text/css text/csv text/javascript text/markdown text/xml text/calendar text/vtt text/yaml
	application/javascript application/x-javascript application/wasm application/yaml
	application/json application/fhir+json application/geo+json application/graphql-response+json application/hal+json
	application/ld+json application/manifest+json application/problem+json application/scim+json application/vnd.api+json
	application/xml application/atom+xml application/rss+xml application/soap+xml application/xhtml+xml
	image/svg+xml font/otf font/ttf`

// minCompressedBytes is the shortest body that compression = on compresses.
const minCompressedBytes = 256

// compressionOptions returns the compression settings, or nil if compression is off.
func (d *DataPlane) compressionOptions() *respond.Compression {
	s := d.s
	preset := func(name string) bool { return s.Bool("compression") && !s.IsSet(name) }
	if !s.Bool("nginx_http_gzip") && !preset("nginx_http_gzip") {
		if s.Bool("compression") {
			d.log.Warn("ignored compression: nginx_http_gzip is set to off", "source", s.Source("nginx_http_gzip"))
		}
		if s.IsSet("compression_encodings") {
			d.log.Warn("ignored compression_encodings: compression is off", "source", s.Source("compression_encodings"))
		}
		return nil
	}

	encodings := s.List("compression_encodings")
	if s.IsSet("nginx_http_gzip_comp_level") && !slices.Contains(encodings, "gzip") {
		d.log.Warn("ignored nginx_http_gzip_comp_level: compression_encodings does not list gzip", "source", s.Source("nginx_http_gzip_comp_level"))
	}

	c := &respond.Compression{
		Encodings:       respond.Encodings(encodings, s.Int("nginx_http_gzip_comp_level")),
		Types:           strings.Fields(strings.ToLower(s.String("nginx_http_gzip_types"))),
		MinLength:       s.Size("nginx_http_gzip_min_length"),
		Proxied:         s.String("nginx_http_gzip_proxied") != "off" || preset("nginx_http_gzip_proxied"),
		Vary:            s.Bool("nginx_http_gzip_vary") || preset("nginx_http_gzip_vary"),
		ObeyNoTransform: s.Bool("compression"),
	}
	// nginx's default suits only gzip, which nearly every client of a cache can decode.
	if !s.IsSet("nginx_http_gzip_vary") && !slices.Equal(encodings, []string{"gzip"}) {
		c.Vary = true
	}
	if preset("nginx_http_gzip_types") {
		c.Types = strings.Fields(textTypes)
	}
	if preset("nginx_http_gzip_min_length") {
		c.MinLength = minCompressedBytes
	}
	return c
}
