package diskcache

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

// ReadFile reads a copy of another node's cache, and changes nothing in it. path is the cache directory or a base
// file; a log beside that base is read too. Unlike Load, ReadFile fails on any damage, because the configuration
// from before the damage may have credentials that were revoked since.
func ReadFile(path string, key []byte, previous ...[]byte) (config.Update, error) {
	all, err := newSealers(append([][]byte{key}, previous...))
	if err != nil {
		return config.Update{}, err
	}

	keys := &Cache{sealer: all[0], previous: all[1:]}
	base, log, err := filesOfCopy(path)
	if err != nil {
		return config.Update{}, err
	}

	state, err := readBase(base, keys.sealerOf(base))
	if err != nil {
		return config.Update{}, err
	}

	if log != "" {
		_, fault := state.replayLog(log, keys.sealerOf(log), func(config.Position) bool { return false })
		if fault != "" {
			return config.Update{}, errors.New(fault)
		}
	}

	u := state.toUpdate()
	u.Source = config.SourceFile
	return u, nil
}

// WhyOutdated returns why ReadFile may give an older configuration than the node had when path was copied, or "".
func WhyOutdated(path string) string {
	base, log, err := filesOfCopy(path)
	if err != nil {
		return "" // ReadFile fails
	}
	if log == "" {
		return "it lacks its .log file"
	}
	newest, _, err := newestGeneration(filepath.Dir(base))
	isNumbered := strings.TrimLeft(filepath.Base(base), "0123456789") == ".base"
	if err == nil && isNumbered && filepath.Base(newest) != filepath.Base(base) {
		return filepath.Base(newest) + " is newer"
	}
	return ""
}

// filesOfCopy returns the files that ReadFile reads. log is "" for a base without one.
func filesOfCopy(path string) (base, log string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", "", err
	}
	if info.IsDir() {
		return newestGeneration(path)
	}
	name, isBase := strings.CutSuffix(path, ".base")
	if _, err := os.Stat(name + ".log"); !isBase || errors.Is(err, fs.ErrNotExist) {
		return path, "", nil
	}
	return path, name + ".log", nil
}

// newestGeneration returns the names of the files with the highest serial number. One of them may be missing.
func newestGeneration(dir string) (base, log string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", "", err
	}
	bases := serialsOf(entries, ".base")
	if len(bases) == 0 {
		return "", "", fmt.Errorf("%s has no numbered .base file", dir)
	}
	serial := slices.Max(append(bases, serialsOf(entries, ".log")...))
	in := Cache{dir: dir}
	return in.path(serial, "base"), in.path(serial, "log"), nil
}
