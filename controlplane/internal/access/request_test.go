package access_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestTokenRequestAtItsLimits(t *testing.T) {
	for _, name := range []string{"azAZ09.-_~@", strings.Repeat("n", access.MaxNameLength)} {
		r := access.TokenRequest{Name: name, Role: access.Observer, Comment: strings.Repeat("c", 1024)}
		if field, err := r.Check(time.Time{}); err != nil {
			t.Errorf("%s: got %s: %v, want nil", name, field, err)
		}
	}
}
