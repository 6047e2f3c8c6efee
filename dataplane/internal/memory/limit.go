// Package memory watches the memory in use, and returns memory to the operating system after a peak.
package memory

import "github.com/sluice-gateway/sluice/shared/memlimit"

// Limit returns the memory that the process may use, in bytes.
func Limit() int64 { return memlimit.Limit() }
