package e2e

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// numberFromEnv returns the number in an environment variable, or fallback if the variable is empty.
func numberFromEnv(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), fmt.Sprint(fallback)), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}
