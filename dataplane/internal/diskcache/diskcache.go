// Package diskcache keeps the last good configurations of a node on disk, so that it
// starts and serves while no control plane is there.
//
// A folder holds generations of two files: NNN.base, a whole configuration, and
// NNN.log, the updates that followed it.
//
//	file   := magic record*
//	record := length(4) crc32c(4) payload
//	base   := record(header) record(changes)* record(end)
//	log    := record(update)*
//
// A base is written to a temporary file, synced and renamed; three are kept, or fewer where
// there is no room. Reading
// takes the newest base that is whole and whose entities have the root that its header
// names, cuts a torn end off its log, and falls back to the base before when that
// fails. What damage has left without any entity is not taken for a configuration: that
// there is nothing was never said. A folder with nothing usable is an empty cache and a sentence that says why:
// a damaged cache never stops a node.
//
// With a key the payloads are encrypted, and the magics end in 2. When the key is another one,
// the files are written again at the start, with the previous one given.
//
// The package refuses to decode entities and to know where they came from.
package diskcache

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/sluice-gateway/sluice/dataplane/internal/config"
)

const (
	baseMagic = "SLBASE1\n"
	logMagic  = "SLWLOG1\n"
	// keep is how many bases stay.
	keep = 3
	// maxRecord bounds what a record may claim to be.
	maxRecord = 256 << 20
	chunk     = 256 << 10
	// leastLog is how long a log may be in any case.
	leastLog = 1 << 20
)

var table = crc32.MakeTable(crc32.Castagnoli)

// Cache is one folder, which no other process uses. It is safe for concurrent use.
type Cache struct {
	dir    string
	sealer *sealer // nil when nothing is encrypted
	// previous are those that files may still be from, and unkeyed why some still are.
	previous []*sealer
	unkeyed  error

	mu       sync.Mutex
	serial   int
	log      *os.File
	logSize  int64
	mostLog  int64 // beyond it a new base is written
	position config.Position
	// good is the length of the part of the log that position is of, 0 when the log is
	// not that of the newest base. What follows it is cut with the first update.
	good int64
}

// Loaded is what a cache held.
type Loaded struct {
	// Update is whole; its position is zero when the cache is empty.
	Update config.Update
	// Base is the position of the file that Update begins with; what follows it is of a log.
	Base config.Position
	// Faults say what could not be read, newest first.
	Faults []string
}

// Open opens the folder, which the first Save makes. No configuration is read yet. key of 32 bytes encrypts what
// is written, and nothing else is read then but what has one of the previous keys, which is
// written again; nil is for what is not encrypted.
func Open(dir string, key []byte, previous ...[]byte) (*Cache, error) {
	c := &Cache{dir: dir}
	var err error
	if c.sealer, err = newSealer(key); err != nil {
		return nil, fmt.Errorf("open disk cache: %w", err)
	}
	if c.previous, err = newSealers(previous); err != nil {
		return nil, fmt.Errorf("open disk cache: previous key: %w", err)
	}
	c.unkeyed = c.rekey()
	return c, nil
}

// Empty tells whether there is nothing that Load could read.
func (c *Cache) Empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.serials()) == 0
}

// Size returns how many bytes the newest base has, 0 when there is none.
func (c *Cache) Size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	serials := c.serials()
	if len(serials) == 0 {
		return 0
	}
	info, err := os.Stat(c.path(serials[len(serials)-1], "base"))
	if err != nil {
		return 0
	}
	return info.Size()
}

// There tells whether the files of what was saved or loaded last are where they should be. Save
// writes everything when they are not.
func (c *Cache) There() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.position.IsZero() || c.there()
}

func (c *Cache) there() bool {
	if _, err := os.Stat(c.path(c.serial, "base")); err != nil {
		return false
	}
	if c.log == nil {
		return true
	}
	named, err := os.Stat(c.path(c.serial, "log"))
	open, errOpen := c.log.Stat()
	return err == nil && errOpen == nil && os.SameFile(named, open)
}

// Close closes the log.
func (c *Cache) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closeLog()
}

func (c *Cache) closeLog() error {
	if c.log == nil {
		return nil
	}
	err := c.log.Close()
	c.log = nil
	return err
}

// Load reads the newest usable configuration that exclude, which may be nil, does not name.
// It changes nothing on disk: what is damaged or excluded stays until the next Save.
func (c *Cache) Load(exclude func(config.Position) bool) Loaded {
	c.mu.Lock()
	defer c.mu.Unlock()
	if exclude == nil {
		exclude = func(config.Position) bool { return false }
	}
	var out Loaded
	if c.unkeyed != nil {
		out.Faults = append(out.Faults, c.unkeyed.Error())
	}
	serials := c.serials()
	for _, serial := range serials {
		c.serial = max(c.serial, serial)
	}
	for _, serial := range slices.Backward(c.files(".log")) {
		if !slices.Contains(serials, serial) {
			out.Faults = append(out.Faults, fmt.Sprintf("disk cache %08d.log: its base is missing", serial))
		}
	}
	_ = c.closeLog() // nothing waits to be written
	c.good, c.position = 0, config.Position{}
	for _, serial := range slices.Backward(serials) {
		from := c.sealerOf(c.path(serial, "base"))
		state, err := readBase(c.path(serial, "base"), from)
		if err != nil {
			out.Faults = append(out.Faults, err.Error())
			continue
		}
		if exclude(state.position) {
			continue
		}
		out.Base = state.position
		reader := c.sealerOf(c.path(serial, "log"))
		good, fault := state.replay(c.path(serial, "log"), reader, exclude)
		if fault != "" {
			out.Faults = append(out.Faults, fault)
			if len(state.changes) == state.removed {
				continue
			}
		}
		out.Update = state.update()
		c.position = state.position
		if serial == c.serial && from == c.sealer && reader == c.sealer { // else the next Save writes both anew
			c.good = max(good, int64(len(logMagic)))
		}
		break
	}
	return out
}

// ReadFile reads a base that is not in a cache's folder, such as one that was copied from
// another node.
func ReadFile(path string, key []byte, previous ...[]byte) (config.Update, error) {
	all, err := newSealers(append([][]byte{key}, previous...))
	if err != nil {
		return config.Update{}, err
	}
	state, err := readBase(path, (&Cache{sealer: all[0], previous: all[1:]}).sealerOf(path))
	if err != nil {
		return config.Update{}, err
	}
	u := state.update()
	u.Source = config.SourceFile
	return u, nil
}

// resume goes on with the log of the newest base, after its good part.
func (c *Cache) resume() {
	good := c.good
	if c.good = 0; good == 0 {
		return
	}
	f, err := os.OpenFile(c.path(c.serial, "log"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	if good == int64(len(logMagic)) {
		_, err = f.WriteAt([]byte(c.sealer.logMagic()), 0)
	}
	if err == nil {
		err = f.Truncate(good)
	}
	if err == nil {
		_, err = f.Seek(good, io.SeekStart)
	}
	if err != nil {
		_ = f.Close()
		return
	}
	c.log, c.logSize = f, good
	c.mostLog = leastLog
	if info, err := os.Stat(c.path(c.serial, "base")); err == nil {
		c.mostLog = max(info.Size()/2, leastLog)
	}
}

// Position returns the configuration that is on disk.
func (c *Cache) Position() config.Position {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.position
}

// Save writes an update so that it survives the process, and once Sync has returned the
// machine: a whole one as a new base, another one at the end of the log. When the log has grown beyond half of the
// base, or what is on disk does not lead to u, whole is asked for everything that is
// served, which may be more than u, and a new base is written. Position tells which it was: where there is no
// room for a base, the log goes on.
func (c *Cache) Save(u config.Update, whole func() (config.Position, []config.Change)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if u.Whole {
		return c.base(u.To, u.Changes)
	}
	c.resume()
	if c.log == nil || !c.there() || u.From != c.position {
		return c.base(whole())
	}
	if c.logSize > c.mostLog {
		err := c.base(whole())
		if !errors.Is(err, syscall.ENOSPC) || c.log == nil {
			return err
		}
		c.mostLog = 2 * c.logSize // there may be room for the update
	}
	b := c.sealer.frame(c.sealer.logMagic(), encodeUpdate(u))
	if _, err := c.log.Write(b); err != nil {
		_ = c.closeLog()
		return fmt.Errorf("write disk cache: %w", err)
	}
	c.logSize += int64(len(b))
	c.position = u.To
	return nil
}

// Sync returns when what was saved survives a crash of the machine. After an error the next
// Save writes everything anew.
func (c *Cache) Sync() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.log == nil {
		return nil
	}
	if err := c.log.Sync(); err != nil {
		_ = c.closeLog()
		return fmt.Errorf("sync disk cache: %w", err)
	}
	return nil
}

func (c *Cache) base(p config.Position, changes []config.Change) error {
	c.good = 0
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return fmt.Errorf("write disk cache: %w", err)
	}
	serial := c.serial + 1
	final := c.path(serial, "base")
	size, err := writeBase(final, p, changes, c.sealer)
	for _, old := range c.serials() {
		if !errors.Is(err, syscall.ENOSPC) || c.log == nil || old >= c.serial {
			break // what the log belongs to stays: it is what was served last
		}
		c.remove(old)
		size, err = writeBase(final, p, changes, c.sealer)
	}
	if err != nil {
		return fmt.Errorf("write disk cache: %w", err)
	}
	if err := c.closeLog(); err != nil {
		return fmt.Errorf("close disk cache log: %w", err)
	}
	c.serial, c.mostLog, c.position = serial, max(size/2, leastLog), p
	f, err := os.OpenFile(c.path(serial, "log"), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("create disk cache log: %w", err)
	}
	if _, err = f.WriteString(c.sealer.logMagic()); err == nil {
		err = f.Sync()
	}
	if err != nil {
		_ = f.Close()
		return fmt.Errorf("create disk cache log: %w", err)
	}
	c.log, c.logSize = f, int64(len(logMagic))
	if err := syncDir(c.dir); err != nil {
		return fmt.Errorf("sync disk cache: %w", err)
	}
	serials := c.serials()
	for i, old := range serials {
		// What has another key, or was in clear before there was one, is of no use any more.
		if i < len(serials)-keep || !c.sealerOf(c.path(old, "base")).opens(c.path(old, "base")) {
			c.remove(old)
		}
	}
	return nil
}

// remove takes a generation away.
func (c *Cache) remove(serial int) {
	_ = os.Remove(c.path(serial, "base"))
	_ = os.Remove(c.path(serial, "log"))
}

func (c *Cache) path(serial int, kind string) string {
	return filepath.Join(c.dir, fmt.Sprintf("%08d.%s", serial, kind))
}

// serials lists the bases, oldest first.
func (c *Cache) serials() []int { return c.files(".base") }

// files lists the generations that have a file with an ending, oldest first.
func (c *Cache) files(ending string) []int {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return nil
	}
	var out []int
	for _, e := range entries {
		var serial int
		name, ok := strings.CutSuffix(e.Name(), ending)
		if _, err := fmt.Sscanf(name, "%d", &serial); ok && err == nil {
			out = append(out, serial)
		}
		if strings.HasSuffix(e.Name(), ".tmp") {
			_ = os.Remove(filepath.Join(c.dir, e.Name()))
		}
	}
	slices.Sort(out)
	return out
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func frame(payload []byte) []byte {
	b := make([]byte, 8, 8+len(payload))
	binary.LittleEndian.PutUint32(b, uint32(len(payload)))
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(payload, table))
	return append(b, payload...)
}

// readRecord returns io.EOF at a clean end.
func readRecord(r io.Reader) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > maxRecord {
		return nil, fmt.Errorf("record of %d bytes", n)
	}
	var payload []byte
	for len(payload) < int(n) { // what is claimed may not be there
		part := make([]byte, min(int(n)-len(payload), 1<<20))
		if _, err := io.ReadFull(r, part); err != nil {
			return nil, io.ErrUnexpectedEOF
		}
		if payload == nil {
			payload = part
		} else {
			payload = append(payload, part...)
		}
	}
	if crc32.Checksum(payload, table) != binary.LittleEndian.Uint32(head[4:]) {
		return nil, errors.New("checksum mismatch")
	}
	return payload, nil
}

func writeBase(path string, p config.Position, changes []config.Change, s *sealer) (size int64, err error) {
	f, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = os.Remove(path + ".tmp")
		}
	}()
	w := bufio.NewWriterSize(f, chunk)
	magic := s.baseMagic()
	write := func(b []byte) error {
		size += int64(len(b))
		_, err := w.Write(b)
		return err
	}
	if err = write([]byte(magic)); err != nil {
		return 0, err
	}
	header := appendPosition(nil, p)
	if err = write(s.frame(magic, binary.AppendUvarint(header, uint64(len(changes))))); err != nil {
		return 0, err
	}
	var part []byte
	for i, c := range changes {
		part = appendChange(part, c)
		if len(part) >= chunk || i == len(changes)-1 {
			if err = write(s.frame(magic, part)); err != nil {
				return 0, err
			}
			part = part[:0]
		}
	}
	if err = write(s.frame(magic, nil)); err != nil {
		return 0, err
	}
	if err = w.Flush(); err != nil {
		return 0, err
	}
	if err = f.Sync(); err != nil {
		return 0, err
	}
	if err = f.Close(); err != nil {
		return 0, err
	}
	return size, os.Rename(path+".tmp", path)
}
