package uuids

import (
	"testing"
	"uuid"
)

// The values are from RFC 9562, appendices A.4 and B.2.
func TestDerivedIDs(t *testing.T) {
	dns := uuid.MustParse("6ba7b810-9dad-11d1-80b4-00c04fd430c8")
	name := []byte("www.example.com")

	v5 := V5(dns, name)
	if got, want := v5.String(), "2ed6657d-e927-568b-95e1-2665a8aea6a2"; got != want {
		t.Errorf("V5 = %s, want %s", got, want)
	}
	v8 := V8(dns, name)
	if got, want := v8.String(), "5c146b14-3c52-8afd-938a-375d0df1fbf6"; got != want {
		t.Errorf("V8 = %s, want %s", got, want)
	}
	for id, want := range map[uuid.UUID]bool{v5: true, v8: false, dns: false} {
		if got := IsV5(id); got != want {
			t.Errorf("IsV5(%s) = %t, want %t", id, got, want)
		}
	}
}

func TestIsValid(t *testing.T) {
	const id = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
	tests := map[string]bool{
		id:                                     true,
		"F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6": true,
		"00000000-0000-0000-0000-000000000000": true,
		"":                                     false,
		"{" + id + "}":                         false,
		"urn:uuid:" + id:                       false,
		"f81d4fae7dec11d0a76500a0c91e6bf6":     false,
		"f81d4fae-7dec-11d0-a765-00a0c91e6bfg": false,
		"f81d4fae-7dec-11d0-a765_00a0c91e6bf6": false,
	}
	for s, want := range tests {
		if got := IsValid(s); got != want {
			t.Errorf("IsValid(%q) = %t, want %t", s, got, want)
		}
	}
	if allocs := testing.AllocsPerRun(10, func() { IsValid(id) }); allocs != 0 {
		t.Errorf("IsValid allocates %v times, want 0", allocs)
	}
}
