package state

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/sluice-gateway/sluice/shared/atomicfile"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// StorePath returns the file that holds the store. While there is a declared store, that is the one in use, so that a
// command finds it by the prefix alone.
func StorePath(s *settings.Settings) string {
	original, declared := storeFiles(s)
	if exists(declared) || (s.ImpliesNoDatabase() && !exists(original)) {
		return declared
	}
	return original
}

// CopyForStartupFile makes a copy of the store, if there is one, the declared store. The startup file is then loaded into
// the copy, which keeps the cluster's keys, nodes and admins. The caller must hold the lock on the prefix.
func CopyForStartupFile(s *settings.Settings) (copied bool, err error) {
	original, declared := storeFiles(s)
	if StorePath(s) == declared {
		return false, nil
	}

	from, err := os.Open(original)
	if err != nil {
		return false, fmt.Errorf("copy the store: %w", err)
	}
	defer func() { _ = from.Close() }()

	err = atomicfile.WriteFunc(declared, 0o600, func(to io.Writer) error {
		_, err := io.Copy(to, from)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("copy the store: %w", err)
	}
	return true, nil
}

// PromoteDeclaredStore replaces the store with the declared store, if that is in use.
func PromoteDeclaredStore(s *settings.Settings) error {
	original, declared := storeFiles(s)
	if Shared(s) || !exists(declared) {
		return nil
	}
	return atomicfile.Rename(declared, original)
}

func storeFiles(s *settings.Settings) (original, declared string) {
	prefix := s.Path("prefix")
	return filepath.Join(prefix, StoreFile), filepath.Join(prefix, settings.DeclaredStoreFile)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
