package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// keyringPrefix starts a value that the keyring of Kong Enterprise has encrypted.
const keyringPrefix = "$ke$1$"

// keyringErrors returns an error for each field of an entity that has such a value. Stored as it is, the
// ciphertext would become the secret.
func keyringErrors(kind string, o schema.Object) (lines []string) {
	for _, field := range encryptedFields(nil, "", o) {
		label := cmp.Or(schema.GetString(o, "id"), "no-id")
		lines = append(lines, fmt.Sprintf(
			"%s[%s]: %s: encrypted by Kong's keyring; copy from Kong's Admin API, which decrypts it: sluice migrate --from http://HOST:8001",
			kind, label, field,
		))
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func encryptedFields(found []string, path string, v any) []string {
	switch v := v.(type) {
	case string:
		if strings.HasPrefix(v, keyringPrefix) {
			found = append(found, strings.TrimPrefix(path, "."))
		}
	case []any:
		for _, item := range v {
			found = encryptedFields(found, path, item)
		}
	case schema.Object:
		for name, member := range v {
			found = encryptedFields(found, path+"."+name, member)
		}
	}
	return found
}
