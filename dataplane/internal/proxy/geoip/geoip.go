// Package geoip finds the countries of addresses in the MaxMind-format file of the setting geoip_database, and
// follows changes to it. The file is read, not mapped: a mapping would show a rewrite's partial state, and
// crash the process when the file is truncated.
package geoip

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// pollInterval leaves time for a second try within a minute, if the file was being written during the first.
	pollInterval = 15 * time.Second
	// maxSize is the size of the largest file, in bytes.
	maxSize = 1 << 30
	// quickSize is the size of the largest file that a node without data verifies before it uses it. That covers
	// Country databases.
	quickSize = 16 << 20
)

// Database holds the last good version of a file. It implements [pdk.Countries].
type Database struct {
	path    string
	log     hclog.Logger
	seed    maphash.Seed
	current atomic.Pointer[table]
	failure atomic.Pointer[error]

	// mu serializes loads. parsed is the checksum of the content that was parsed last, and parseErr the result.
	mu       sync.Mutex
	parsed   uint64
	parseErr error
}

// Open loads a file. If that fails, the Database has no data until a later load succeeds; see [Database.Err].
func Open(path string, log hclog.Logger) *Database {
	d := &Database{path: path, log: log, seed: maphash.MakeSeed()}
	d.Reload()
	return d
}

// Country implements [pdk.Countries]. It does not allocate.
func (d *Database) Country(address netip.Addr) (string, error) {
	t := d.current.Load()
	if t == nil || t.damage.Load() != nil {
		return "", pdk.ErrNoCountryData
	}

	code, err := t.country(address)
	if err != nil {
		d.discard(t, err)
		return "", pdk.ErrNoCountryData
	}
	return code, nil
}

// discard ends the use of a version that has proved to be damaged. Its other addresses may have wrong countries.
func (d *Database) discard(t *table, cause error) {
	err := fmt.Errorf("read %s: %w", d.path, cause)
	if t.damage.CompareAndSwap(nil, &err) {
		d.log.Warn("geoip_database is damaged, and no longer used", "error", err)
	}
}

// Verify checks the structure of the whole file, and discards it if it is damaged. The first load of a large file skips this check.
func (d *Database) Verify() {
	t := d.current.Load()
	if t == nil {
		return
	}
	if err := t.verify(); err != nil {
		d.discard(t, err)
	}
}

// HasData reports whether a sound version of the file is in use.
func (d *Database) HasData() bool {
	t := d.current.Load()
	return t != nil && t.damage.Load() == nil
}

// Err returns why the file's present content is not in use, or nil.
func (d *Database) Err() error {
	if t := d.current.Load(); t != nil && t.damage.Load() != nil {
		return *t.damage.Load()
	}
	return *d.failure.Load()
}

// Run follows the file until ctx is done.
func (d *Database) Run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	var verified *table
	for {
		if t := d.current.Load(); t != verified {
			verified = t
			go d.Verify() // not awaited: it cannot be canceled, and would delay the exit by seconds
		}

		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			d.Reload()
		}
	}
}

// Reload loads the file if it has changed, and logs a failure once.
func (d *Database) Reload() {
	d.mu.Lock()
	defer d.mu.Unlock()

	err := d.loadLocked()
	previous := d.failure.Swap(&err)
	repeated := previous != nil && fmt.Sprint(*previous) == fmt.Sprint(err)
	if err != nil && !repeated {
		d.log.Warn("cannot load geoip_database", "error", err, "has_earlier_data", d.HasData())
	}
}

// loadLocked compares contents, because tools that rewrite a file can preserve its size and time.
func (d *Database) loadLocked() error {
	sum, err := d.checksum()
	if err != nil {
		return err
	}
	if sum == d.parsed {
		return d.parseErr
	}

	content, err := os.ReadFile(d.path)
	if err != nil {
		return err
	}
	if maphash.Bytes(d.seed, content) != sum {
		return fmt.Errorf("read %s: it is being written", d.path)
	}

	d.parsed = sum
	t, err := parse(content)
	mayWait := d.HasData() || len(content) <= quickSize
	if err == nil && mayWait {
		err = t.verify()
	}
	if err != nil {
		d.parseErr = fmt.Errorf("read %s: %w", d.path, err)
		return d.parseErr
	}

	d.parseErr = nil
	t.log = d.log
	d.current.Store(t)
	d.log.Info("loaded geoip_database", "path", d.path, "built", t.reader.Metadata.BuildTime())
	return nil
}

// checksum hashes the file without holding it in memory.
func (d *Database) checksum() (uint64, error) {
	info, err := os.Stat(d.path)
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSize { // opening a pipe would block
		return 0, fmt.Errorf("read %s: expected a regular file of at most 1 GiB", d.path)
	}

	file, err := os.Open(d.path)
	if err != nil {
		return 0, err
	}
	var h maphash.Hash
	h.SetSeed(d.seed)
	_, err = io.Copy(&h, file)
	return h.Sum64(), errors.Join(err, file.Close())
}
