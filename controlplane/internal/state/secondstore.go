package state

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Release 0.12.0 loads a startup file into a second store, which begins as a copy of the prefix's store. This file
// migrates such a prefix to one store.

const (
	// originFile holds an origin.
	originFile = settings.SecondStoreFile + ".origin"
	// unusedFile is the name of the store that a migration sets aside.
	unusedFile = StoreFile + ".unused"
)

// origin is the content of originFile, which exists only if there is a first store.
type origin struct {
	// Digest is the SHA-256 of the first store. It is empty if 0.12.0 stopped while it opened that store itself.
	Digest string `json:"digest"`
	// FirstLoad is the second store's revision after its first startup file, or 0.
	FirstLoad uint64 `json:"first_load"`
}

// StorePath returns the file that holds the store. Until DropSecondStore has run, that can be the second store.
func StorePath(s *settings.Settings) string {
	first, second := storeFiles(s)
	if !exists(second) {
		return first
	}
	if outdated, _ := isOutdated(s); outdated { // a start reports what it cannot read
		return first
	}
	return second
}

// RanFromFile reports whether the store is a second store into which a startup file has been loaded.
func RanFromFile(s *settings.Settings) bool {
	if _, second := storeFiles(s); Shared(s) || StorePath(s) != second {
		return false
	}
	o, err := readOrigin(s)
	return err == nil && (o == nil || o.FirstLoad > 0)
}

// DropSecondStore makes StoreFile the file at StorePath. If the prefix has both stores, it renames the other one, and
// returns its new path. It only renames, so it needs no space, and it can be repeated after a crash.
// No process may use the stores.
func DropSecondStore(s *settings.Settings) (unused string, err error) {
	first, second := storeFiles(s)
	if !exists(second) {
		return "", nil
	}

	outdated, err := isOutdated(s)
	if err != nil {
		return "", err
	}

	switch {
	case outdated:
		unused, err = setAside(second)
	case exists(first):
		unused, err = setAside(first)
	}
	if err == nil && !outdated {
		err = atomicfile.Rename(second, first)
	}
	if err != nil {
		return "", fmt.Errorf("migrate %s: %w", second, err)
	}
	return unused, os.RemoveAll(originPath(s))
}

// setAside gives a store a name that no file has. Each rollback to 0.12.0 leaves one more store.
func setAside(path string) (string, error) {
	base := filepath.Join(filepath.Dir(path), unusedFile)
	name := base
	for n := 2; exists(name); n++ {
		name = fmt.Sprint(base, ".", n)
	}
	return name, atomicfile.Rename(path, name)
}

// isOutdated reports whether an earlier release has used the first store since it was copied.
func isOutdated(s *settings.Settings) (bool, error) {
	first, _ := storeFiles(s)
	if !exists(first) {
		return false, nil
	}

	o, err := readOrigin(s)
	if err != nil || o == nil || o.Digest == "" {
		return false, err
	}
	digest, err := digestOf(first)
	return err == nil && digest != o.Digest, err
}

// readOrigin returns nil if there is no file.
func readOrigin(s *settings.Settings) (o *origin, err error) {
	content, err := os.ReadFile(originPath(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &o)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", originPath(s), err)
	}
	return o, nil
}

func storeFiles(s *settings.Settings) (first, second string) {
	prefix := s.Path("prefix")
	return filepath.Join(prefix, StoreFile), filepath.Join(prefix, settings.SecondStoreFile)
}

func originPath(s *settings.Settings) string { return filepath.Join(s.Path("prefix"), originFile) }

func digestOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return hex.EncodeToString(hash.Sum(nil)), errors.Join(err, f.Close())
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
