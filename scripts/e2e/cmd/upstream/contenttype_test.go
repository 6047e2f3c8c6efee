package main

import (
	"net/http/httptest"
	"testing"

	"github.com/mccutchen/go-httpbin/v2/httpbin"
)

func TestContentTypes(t *testing.T) {
	handler := withPlainJSON(httpbin.New())
	for path, want := range map[string]string{
		"/anything":         "application/json",
		"/response-headers": "application/json",
		"/html":             "text/html; charset=utf-8",
		"/response-headers?content-type=application/json%3B+charset=utf-8": "application/json; charset=utf-8",
	} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest("GET", path, nil))
		if got := response.Result().Header.Get("Content-Type"); got != want {
			t.Errorf("GET %s: Content-Type = %q, want %q", path, got, want)
		}
	}
}
