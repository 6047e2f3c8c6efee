package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
)

// probe is a request that verifies what a proxy sends to the upstream.
type probe struct {
	body string
	// wantHeaders holds the values of the headers that echoLocations reports, separated by spaces.
	wantHeaders string
	// wantBody is JSON, whose members may arrive in any order. Empty means body.
	wantBody string
}

const echoPath = "/echo"

// echoLocations makes the upstream answer at echoPath with a line of header values and the request body.
// It calls itself, because nginx reads a body only to pass it on.
func (s *stack) echoLocations() string {
	return `
    location ~ ` + echoPath + `$ {
      rewrite ^ /echoed break;
      proxy_set_header X-Body $request_body;
      proxy_pass http://` + s.upstream + `;
    }
    location = /echoed { return 200 '$http_x_user $http_x_audience $http_x_scope $http_x_findings $http_x_checksum\n$http_x_body'; }`
}

func (s *stack) sendProbe(ctx context.Context, c testCase, p probe) error {
	c.path = echoPath
	c.body = p.body
	echo, err := fetch(ctx, c.method(), s.requestURL(c, 0), c.body, s.requestHeaders(c, 0), http.StatusOK)
	if err != nil {
		return err
	}
	headers, body, _ := strings.Cut(echo, "\n")
	if got := strings.TrimSpace(headers); got != p.wantHeaders {
		return fmt.Errorf("the upstream got the header values %q, expected %q", got, p.wantHeaders)
	}
	if want := cmp.Or(p.wantBody, p.body); body != want && !equalJSON(body, want) {
		return fmt.Errorf("the upstream got the body %.300s, expected %.300s", body, want)
	}
	return nil
}

func equalJSON(a, b string) bool {
	var x, y any
	err := cmp.Or(json.Unmarshal([]byte(a), &x), json.Unmarshal([]byte(b), &y))
	return err == nil && reflect.DeepEqual(x, y)
}
