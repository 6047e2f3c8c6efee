package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const foreignOrigin = "the Origin of this request is not listed in admin_gui_url"

// origins converts URLs to origins as browsers send them. "*" allows all, like an empty list.
func origins(urls []string) []string {
	if slices.Contains(urls, "*") {
		return nil
	}
	out := slices.Clone(urls)
	for i, s := range urls {
		if u, err := url.Parse(s); err == nil && u.Host != "" {
			defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
			out[i] = u.Scheme + "://" + strings.ToLower(strings.TrimSuffix(u.Host, defaultPort))
		}
	}
	return out
}

func (a *API) foreign(origin string) bool {
	return len(a.o.AllowedOrigins) > 0 && !slices.Contains(a.o.AllowedOrigins, origin)
}

// fromForeignOrigin detects cross-site requests. CORS alone only hides the response: a browser
// still sends a form POST.
func (a *API) fromForeignOrigin(r *http.Request) bool {
	return slices.ContainsFunc(r.Header.Values("Origin"), a.foreign)
}

// origin returns the value of Access-Control-Allow-Origin.
func (a *API) origin(asked string) string {
	if a.foreign(asked) {
		return a.o.AllowedOrigins[0]
	}
	return cmp.Or(asked, "*")
}
