// Some upstreams' certificates have a negative serial number, which crypto/x509 refuses by default.
//go:debug x509negativeserial=1

// Command sluice runs a control plane and a data plane in one process, or one of them by role.
package main

import (
	"os"

	"github.com/sluice-gateway/sluice/deploy/sluice/gateway"
)

func main() { os.Exit(gateway.Main()) } //nolint:forbidigo // this is main
