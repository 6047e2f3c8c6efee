// Command sluice-controlplane keeps the configuration, serves the Admin API and streams
// to data planes what they are to do.
package main

import (
	"os"

	"github.com/sluice-gateway/sluice/controlplane/cli"
)

func main() {
	os.Exit(cli.Run(cli.Options{Args: os.Args[1:], Stdout: os.Stdout, Stderr: os.Stderr}))
}
