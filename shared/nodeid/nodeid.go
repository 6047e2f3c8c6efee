// Package nodeid keeps the id of a process in its prefix, so that a node is the same one
// after a restart. Both planes have one, in the file that Kong uses.
package nodeid

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
)

// File is the name of the file in the prefix.
const File = "kong.id"

// Load returns the id that is set, a UUID, else the one in the prefix. Where the file holds
// nothing of use it is written anew: with known, the id that the process is known by
// elsewhere, or with one that is made when that is "". One that can't be kept, as on a full
// or read-only disk, is good for this run: that is no reason not to serve. Log may be nil.
func Load(prefix, set, known string, log hclog.Logger) (string, error) {
	if set != "" {
		if !valid(set) {
			return "", fmt.Errorf("node_id: %q is not a UUID", set)
		}
		return set, nil
	}
	if log == nil {
		log = hclog.NewNullLogger()
	}
	path := filepath.Join(prefix, File)
	b, err := os.ReadFile(path)
	if id := strings.TrimSpace(string(b)); err == nil && valid(id) {
		return id, nil
	}
	if known != "" {
		_ = keep(path, known) // it is found again at the next start
		return known, nil
	}
	id, damaged := uuid.NewString(), err == nil
	if damaged || errors.Is(err, fs.ErrNotExist) { // else it may be there, and readable another time
		err = keep(path, id)
	}
	switch {
	case err != nil:
		log.Warn("cannot save the node id; it will change after a restart", "file", path, "id", id, "error", err)
	case damaged:
		log.Warn("the node id file was corrupted; generated a new id", "file", path, "id", id)
	}
	return id, nil
}

// keep writes the file so that a crash of the machine leaves it whole or as it was.
func keep(path, id string) error {
	next := path + ".new"
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteString(id + "\n")
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(next, path)
	}
	if err != nil {
		_ = os.Remove(next)
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

func valid(id string) bool {
	_, err := uuid.Parse(id)
	return err == nil && len(id) == 36
}
