package session

import (
	"encoding/json"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// maxSecretWarnings limits the number of session secret warnings, and the plugins listed in each.
const maxSecretWarnings = 20

// formerDefaultSecret matches the format of the default session secret in Kong and in earlier releases
// of Sluice.
var formerDefaultSecret = regexp.MustCompile(`^[A-Za-z0-9]{44}$`)

// warnOfSecrets logs the session plugins, in all workspaces, that share a literal secret or
// appear to use the former default secret, which /schemas exposed to every caller.
func warnOfSecrets(log hclog.Logger, stored iter.Seq2[string, []byte]) {
	ids := map[string][]string{} // by secret
	for id, body := range stored {
		var p struct{ Config struct{ Secret string } }
		if json.Unmarshal(body, &p) == nil {
			ids[p.Config.Secret] = append(ids[p.Config.Secret], strings.Clone(id))
		}
	}

	maps.DeleteFunc(ids, func(secret string, plugins []string) bool {
		if secret == "" || strings.HasPrefix(secret, "{vault://") {
			return true
		}
		return len(plugins) == 1 && !formerDefaultSecret.MatchString(secret)
	})
	secrets := slices.SortedFunc(maps.Keys(ids), func(a, b string) int { return len(ids[b]) - len(ids[a]) })
	for _, secret := range secrets[:min(len(secrets), maxSecretWarnings)] {
		message := "session plugins share a secret and accept each other's cookies; if that is not intended, set config.secret to null"
		if formerDefaultSecret.MatchString(secret) {
			message = "session plugins seem to have the former default secret, which was shared and published; set config.secret to null to rotate it"
		}
		plugins := ids[secret]
		log.Warn(message, "count", len(plugins), "plugin_ids", strings.Join(plugins[:min(len(plugins), maxSecretWarnings)], ","))
	}
}
