// Command sluice-controlplane stores the configuration, serves the Admin API and streams
// the configuration to data planes.
package main

import (
	"os"

	"github.com/sluice-gateway/sluice/controlplane/cli"
)

func main() {
	os.Exit(cli.Run(cli.Options{Args: os.Args[1:], Stdout: os.Stdout, Stderr: os.Stderr}))
}
