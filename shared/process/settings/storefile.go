package settings

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// The files in a control plane's prefix that can hold its store.
const (
	// StoreFile is the store of a control plane without PostgreSQL.
	StoreFile = "sluice.db"
	// SecondStoreFile is where release 0.12.0 loads a startup file. The next start migrates it.
	SecondStoreFile = StoreFile + ".declared"
)

// startupFileKeys are the settings that give a startup file, in order of precedence.
var startupFileKeys = []string{"declarative_config", "declarative_config_string"}

// ImpliesNoDatabase reports whether database is off only because there is a startup file.
func (s *Settings) ImpliesNoDatabase() bool {
	return slices.Contains(startupFileKeys, s.values["database"].source)
}

// implyNoDatabase sets database = off if there is a startup file, because the next start would undo any write.
func (l *loader) implyNoDatabase() {
	_, isSet := l.values["database"]
	wantsKongDatabase := l.isOn(useKongDatabase) && l.resolvedText("store_url") == ""
	if isSet || wantsKongDatabase {
		return
	}
	for _, name := range startupFileKeys {
		if _, hasFile := l.values[name]; hasFile {
			l.values["database"] = value{text: "off", source: name}
			return
		}
	}
}

// hasStoreFile reports whether a prefix has a store, or may have one that this user cannot see.
func hasStoreFile(prefix string) bool {
	return slices.ContainsFunc([]string{StoreFile, SecondStoreFile}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(prefix, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}
