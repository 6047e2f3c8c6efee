package hint

import "regexp"

// ForVariable says what to write in place of a shell's variable.
const ForVariable = `in a file, write ${{ env "DECK_NAME" }}`

var (
	// shellVariable matches only upper-case names, because rewrites and nginx directives have variables of their own.
	shellVariable = regexp.MustCompile(`\$\{([A-Z_][A-Z0-9_]*)(:?[-?=][^}]*)?\}`)
	// placeholder is a whole value that a shell, Compose, Kubernetes or Helm would replace.
	placeholder = regexp.MustCompile(`^(Bearer )?(\$[A-Z_][A-Z0-9_]+|\$\{.+\}|\$\(\w+\)|\{\{.+\}\})$`)
)

// ShellVariable returns the name of the first variable such as ${NAME} in a text, or "".
func ShellVariable(text string) string {
	found := shellVariable.FindStringSubmatch(text)
	if found == nil {
		return ""
	}
	return found[1]
}

// IsUnexpanded reports whether a secret is, or has, a variable that some program should have replaced.
func IsUnexpanded(secret string) bool {
	return placeholder.MatchString(secret) || shellVariable.MatchString(secret)
}
