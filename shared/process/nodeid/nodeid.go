// Package nodeid persists a node's ID in its prefix directory, so that the ID survives restarts. Both
// planes use the same file name as Kong.
package nodeid

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

// File is the name of the file in the prefix.
const File = "kong.id"

// Load returns the node's ID. If configured is set, it must be a UUID and is returned as is. Otherwise
// Load reads the ID file in the prefix directory.
//
// If the file is missing or corrupt, Load saves and returns known, an ID that the caller remembers from
// elsewhere, or a new ID if known is "". A failure to save, as on a full or read-only disk, is not an
// error, but a new ID then changes at the next restart. log may be nil.
func Load(prefix, configured, known string, log hclog.Logger) (string, error) {
	if configured != "" {
		if !uuids.IsValid(configured) {
			return "", fmt.Errorf("node_id: %q is not a UUID", configured)
		}
		return configured, nil
	}

	if log == nil {
		log = hclog.NewNullLogger()
	}
	path := filepath.Join(prefix, File)
	b, err := os.ReadFile(path)
	if id := strings.TrimSpace(string(b)); err == nil && uuids.IsValid(id) {
		return id, nil
	}

	if known != "" {
		_ = saveID(path, known) // on failure, the caller passes the same ID at the next start
		return known, nil
	}

	id := uuid.New().String()
	damaged := err == nil
	if damaged || errors.Is(err, fs.ErrNotExist) { // after other errors the file may be intact, so do not overwrite it
		err = saveID(path, id)
	}
	switch {
	case err != nil:
		log.Warn("cannot save the node id; it will change after a restart", "file", path, "id", id, "error", err)
	case damaged:
		log.Warn("the node id file was corrupted; generated a new id", "file", path, "id", id)
	}
	return id, nil
}

func saveID(path, id string) error {
	return atomicfile.Write(path, []byte(id+"\n"), 0o640)
}
