package pdk_test

import (
	"reflect"
	"testing"
	"unsafe"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestDetach backs all strings of an exchange with one buffer, as a server does, and checks that the
// copy shares none of them.
func TestDetach(t *testing.T) {
	buffer := []byte("text of the connection")
	view := unsafe.String(&buffer[0], len(buffer))
	x := &pdk.Exchange{}
	x.Request.Header.Add(view, view)
	x.Response.Header.Add(view, view)
	x.Captures = pdk.Captures{Names: []string{view}, Values: []string{view}}
	x.Groups, x.Tries = []string{view}, []pdk.Try{{}}
	fillStrings(reflect.ValueOf(x).Elem(), view)
	x.Upstream.BufferResponse, x.Response.Buffered = true, buffer
	d := x.Detach()
	clear(buffer)
	if got := d.Request.Header.Get("text of the connection"); got != "text of the connection" ||
		string(d.Response.Buffered) != got || d.Tries[0].Address != got || d.ID != got {
		t.Errorf("got %q, %q, %q, %q", got, d.Response.Buffered, d.Tries[0].Address, d.ID)
	}
	checkStrings(t, "exchange", reflect.ValueOf(d).Elem(), view)
}

// fillStrings sets all exported strings in v to text.
func fillStrings(v reflect.Value, text string) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() {
			v.SetString(text)
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			fillStrings(f, text)
		}
	case reflect.Slice:
		for i := range v.Len() {
			fillStrings(v.Index(i), text)
		}
	}
}

func checkStrings(t *testing.T, path string, v reflect.Value, text string) {
	t.Helper()
	switch v.Kind() {
	case reflect.String:
		if s := v.String(); s != "" && unsafe.StringData(s) == unsafe.StringData(text) {
			t.Errorf("%s is still the engine's", path)
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			checkStrings(t, path+"."+f.Name, value, text)
		}
	case reflect.Slice:
		for i := range v.Len() {
			checkStrings(t, path, v.Index(i), text)
		}
	}
}
