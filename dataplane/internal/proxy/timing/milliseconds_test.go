package timing

import (
	"testing"
	"time"
)

func TestMilliseconds(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                       "0",
		9 * time.Microsecond:    "0",
		1239 * time.Microsecond: "1.23",
		2500 * time.Microsecond: "2.5",
		time.Minute:             "60000",
	} {
		if got := string(appendMilliseconds(nil, d)); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}
