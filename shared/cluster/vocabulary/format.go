package vocabulary

import (
	_ "embed" // for the last release's terms
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/version"
)

// LastRelease is the only earlier version with which mixed clusters and rollbacks work.
const LastRelease = "0.12.0"

// Format versions of the store, its backups and the disk cache. A binary reads every format up to its own, and
// refuses a newer one. Each release has a format of its own, even if no data needs it.
const (
	// FirstFormat is that of data which names no format.
	FirstFormat uint32 = 1
	// LastReleaseFormat is the lowest format that this binary writes, so that releases before LastRelease refuse its data.
	LastReleaseFormat uint32 = 7
	// CurrentFormat is the format of data with a feature that LastRelease lacks.
	CurrentFormat = LastReleaseFormat + 1
)

// lastReleaseFile holds the result of Stored at LastRelease; zcat prints it.
//
//go:embed lastrelease.gz
var lastReleaseFile []byte

// Released returns the terms that a store of LastRelease can hold.
func Released() Set {
	terms, err := Decode(lastReleaseFile)
	if err != nil {
		panic(fmt.Sprintf("embedded vocabulary of release %s: %v", LastRelease, err))
	}
	return terms
}

// Need is the format that data needs, and why. It is stored as JSON, so that an older binary can name what
// it lacks. The zero value needs nothing.
type Need struct {
	Format uint32 `json:"format"`
	// Features are the terms that need the format, and Version is that of the binary which stored them. Both
	// may be unknown.
	Features []string `json:"features,omitempty"`
	Version  string   `json:"version,omitempty"`
}

// NeedOf returns the Need of features that this binary stores.
func NeedOf(format uint32, features ...string) Need {
	return Need{Format: format, Features: features, Version: version.Sluice()}
}

func (n Need) String() string {
	if len(n.Features) == 0 {
		return fmt.Sprintf("format %d", n.Format)
	}
	return fmt.Sprintf("format %d, since Sluice %s stored %s", n.Format, n.Version, strings.Join(n.Features, ", "))
}

// Check returns an error if this binary cannot read the format.
func (n Need) Check() error {
	if n.Format <= CurrentFormat {
		return nil
	}
	return fmt.Errorf("it has %s; this is Sluice %s, which reads formats up to %d", n, version.Sluice(), CurrentFormat)
}
