package proxycache

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func FuzzDecodeVariants(f *testing.F) {
	whole := encodeVariants(&entry{status: 200, header: []pdk.Field{{Name: "A", Value: "\xff"}}, body: []byte("b"), next: &entry{status: 404}})
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if e := decodeVariants(b, cacheAddress{}); e != nil {
			if b = encodeVariants(e); !bytes.Equal(b, encodeVariants(decodeVariants(b, cacheAddress{}))) {
				t.Errorf("%q does not survive a round trip", b)
			}
		}
	})
}

func TestVariantsAreReadAsWrittenAndNeverInPart(t *testing.T) {
	last := &entry{
		status: 200, body: []byte("compressed"), stored: time.Unix(1, 2), expires: time.Unix(3, 4),
		ttl: 5, staleWhileRevalidate: 6, staleIfError: 7, mustRevalidate: true, public: true,
		header: []pdk.Field{{Name: "A", Value: "1"}, {Name: "Content-Encoding", Value: "gzip"}}, codings: []string{"gzip"},
		vary: []pdk.Field{{Name: "cookie", Value: "user=ann"}}, overwritten: []pdk.Field{{Name: "A"}},
	}
	want := &entry{status: 404, body: []byte("none"), next: last}
	last.computeSize()
	want.computeSize()
	got := decodeVariants(encodeVariants(want), cacheAddress{})
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(entry{}, cacheAddress{})); diff != "" {
		t.Errorf("variants (-want +got):\n%s", diff)
	}

	whole := encodeVariants(last)
	for n := range whole {
		if got := decodeVariants(whole[:n], cacheAddress{}); got != nil {
			t.Errorf("%d of %d bytes: got %+v, want nil", n, len(whole), got)
		}
	}
}
