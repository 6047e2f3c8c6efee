// Package command holds the commands that both programs have: asking one that runs for
// its health, draining a node, ending a program or having it read its files again, checking
// a file of settings, and those words of Kong's command line that its container files and
// scripts use. It owns what they print and refuse; it starts nothing.
package command

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/settings"
)

// Words brings the arguments that are no flags into the form of our own commands, so that
// the commands of Kong's container files serve: a leading "kong" is dropped, and
// docker-start is start.
func Words(args []string) []string {
	words := slices.Clone(args)
	if len(words) > 0 && words[0] == "kong" {
		words = words[1:]
	}
	if len(words) == 0 {
		return words
	}
	switch words[0] {
	case "docker-start":
		words[0] = "start"
	case "stop":
		words[0] = "quit" // which Kong's does in less time
	}
	return words
}

// Check tells whether a file of settings is good for a plane, together with environ.
func Check(plane settings.Plane, file string, environ []string, out io.Writer) error {
	if _, err := settings.Load(settings.Options{Plane: plane, Args: []string{"--conf=" + file}, Environ: environ}); err != nil {
		return fmt.Errorf("check: %w", err)
	}
	return say(out, "configuration at "+file+" is valid")
}

// Migrations answers `migrations bootstrap|up|finish|list|status` of Kong, which container
// files run before they start it. Words behind the first are ignored, as Kong does with
// "up && kong migrations finish" in a file without a shell. It refuses what would remove
// something.
func Migrations(words []string, out io.Writer) error {
	if len(words) == 0 {
		return errors.New("migrations: expected bootstrap, up, finish, list or status")
	}
	switch words[0] {
	case "bootstrap", "up", "finish", "list", "status":
		_, err := fmt.Fprintf(out, "migrations %s: nothing to do: the control plane creates its store at first startup\n", words[0])
		return err
	}
	return fmt.Errorf("migrations %s: not supported: the control plane manages its own store", strings.Join(words, " "))
}
