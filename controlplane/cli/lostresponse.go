package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
)

// outcomeChecks says how to learn whether a command's write was applied, by the first word of the command.
// The other commands can be repeated.
var outcomeChecks = map[string]string{
	"apply":       `run "diff" with the same files: it shows no changes if they were applied`,
	"rollback":    `run "history" before you repeat the command, which could undo another change`,
	"config":      `run "history"`,
	"migrate":     `run "history"`,
	"rollout":     `run "rollout list"`,
	"nodes":       `run "nodes"`,
	"token":       `run "token list"`,
	"admin-token": `run "admin-token list"`,
	"usage":       `run "usage"`,
	"ca":          `look for "a cluster key was rotated" in the control plane's log`,
}

// withOutcomeCheck adds to the error of a command whose write got no response what to do next.
func withOutcomeCheck(name string, err error) error {
	if !errors.Is(err, local.ErrMayBeApplied) {
		return err
	}
	word, _, _ := strings.Cut(name, " ")
	if check, ok := outcomeChecks[word]; ok {
		return fmt.Errorf("%w\n  to find out, %s", err, check)
	}
	return fmt.Errorf("%w\n  it is safe to repeat the command", err)
}
