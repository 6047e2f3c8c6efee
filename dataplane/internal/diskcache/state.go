package diskcache

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/dataplane/internal/config"
	"github.com/sluice-gateway/sluice/shared/roothash"
)

// state is a configuration while it is read.
type state struct {
	position config.Position
	tree     *roothash.Tree
	// changes are the entities and hashes theirs. What an update of the log has removed is
	// a change without an operation.
	changes []config.Change
	hashes  []roothash.Hash
	removed int
	// at is where an entity is in changes; nil as long as no update has asked.
	at map[name]int
}

type name struct{ kind, id string }

func readBase(path string, sealed *sealer) (*state, error) {
	name := filepath.Base(path)
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("disk cache %s: %w", name, err)
	}
	defer func() { _ = f.Close() }()
	s, err := decodeBase(bufio.NewReaderSize(f, chunk), sealed)
	if err != nil {
		return nil, fmt.Errorf("disk cache %s: %w", name, err)
	}
	return s, nil
}

// decodeBase reads a base, and does what the reading of one record need not wait for on
// other processors.
func decodeBase(r io.Reader, sealed *sealer) (*state, error) {
	magic, other := baseMagic, sealedBaseMagic
	if sealed != nil {
		magic, other = other, magic
	}
	if err := sealed.checkMagic(r, magic, other, "base"); err != nil {
		return nil, err
	}
	header, _, err := sealed.record(r, magic)
	if err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	s := &state{tree: roothash.New()}
	d := decoder{b: header}
	s.position = d.position()
	count := d.uvarint()
	if d.err != nil {
		return nil, fmt.Errorf("header: %w", d.err)
	}
	records := make(chan *portion)
	var portions []*portion
	var work sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		work.Go(func() {
			for p := range records {
				p.decode()
			}
		})
	}
	for {
		var payload []byte
		if payload, _, err = sealed.record(r, magic); err != nil || len(payload) == 0 {
			break
		}
		p := &portion{payload: payload}
		portions = append(portions, p)
		records <- p
	}
	close(records)
	work.Wait()
	if err != nil {
		return nil, fmt.Errorf("entities: %w", noEOF(err))
	}
	n := 0
	for _, p := range portions {
		if p.err != nil {
			return nil, fmt.Errorf("entities: %w", p.err)
		}
		n += len(p.changes)
	}
	if uint64(n) != count {
		return nil, fmt.Errorf("found %d entities, but the header declares %d", n, count)
	}
	s.changes, s.hashes = make([]config.Change, 0, n), make([]roothash.Hash, 0, n)
	for _, p := range portions {
		s.changes, s.hashes = append(s.changes, p.changes...), append(s.hashes, p.hashes...)
		for i := range p.changes {
			s.tree.Add(p.changes[i].Kind, p.changes[i].ID, p.hashes[i])
		}
	}
	if s.tree.Root() != s.position.Root {
		return nil, errors.New("the entities do not match the header's root hash")
	}
	return s, nil
}

// portion is the entities of one record.
type portion struct {
	payload []byte
	changes []config.Change
	hashes  []roothash.Hash
	err     error
}

func (p *portion) decode() {
	d := decoder{b: p.payload}
	for len(d.b) > 0 && d.err == nil {
		c := d.change()
		if d.err == nil && c.Op != config.Put {
			d.err = errors.New("unexpected entity deletion")
		}
		if d.err == nil {
			p.changes, p.hashes = append(p.changes, c), append(p.hashes, roothash.Entity(c.Kind, c.ID, c.Body))
		}
	}
	p.err = d.err
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (s *state) apply(c config.Change) {
	at, there := s.at[name{c.Kind, c.ID}]
	if there {
		s.tree.Remove(c.Kind, c.ID, s.hashes[at])
	}
	if c.Op == config.Delete {
		if there {
			s.changes[at] = config.Change{}
			s.removed++
			delete(s.at, name{c.Kind, c.ID})
		}
		return
	}
	h := roothash.Entity(c.Kind, c.ID, c.Body)
	s.tree.Add(c.Kind, c.ID, h)
	if there {
		s.changes[at], s.hashes[at] = c, h
		return
	}
	s.at[name{c.Kind, c.ID}] = len(s.changes)
	s.changes, s.hashes = append(s.changes, c), append(s.hashes, h)
}

// replay applies the log as far as it is good and not excluded, and returns that length.
func (s *state) replay(path string, sealed *sealer, exclude func(config.Position) bool) (good int64, fault string) {
	name := filepath.Base(path)
	f, err := os.Open(path)
	if err != nil {
		return 0, "disk cache " + name + ": " + err.Error()
	}
	defer func() { _ = f.Close() }()
	r := bufio.NewReaderSize(f, chunk)
	magic, other := logMagic, sealedLogMagic
	if sealed != nil {
		magic, other = other, magic
	}
	if err := sealed.checkMagic(r, magic, other, "log"); err != nil {
		return 0, "disk cache " + name + ": " + err.Error()
	}
	good = int64(len(logMagic))
	for {
		payload, size, err := sealed.record(r, magic)
		if errors.Is(err, io.EOF) {
			return good, ""
		}
		if err != nil {
			return good, fmt.Sprintf("disk cache %s: truncated after %d bytes: %v", name, good, err)
		}
		d := decoder{b: payload}
		from, to := d.position(), d.position()
		var changes []config.Change
		for len(d.b) > 0 && d.err == nil {
			changes = append(changes, d.change())
		}
		if d.err != nil || from != s.position {
			return good, fmt.Sprintf("disk cache %s: truncated after %d bytes: the update is out of sequence", name, good)
		}
		if exclude(to) {
			return good, ""
		}
		undo := s.applyAll(changes)
		if s.tree.Root() != to.Root {
			undo()
			return good, fmt.Sprintf("disk cache %s: truncated after %d bytes: the entities do not match the update's root hash", name, good)
		}
		s.position = to
		good += size
	}
}

func (s *state) applyAll(changes []config.Change) (undo func()) {
	if s.at == nil {
		s.at = make(map[name]int, len(s.changes))
		for i := range s.changes {
			s.at[name{s.changes[i].Kind, s.changes[i].ID}] = i
		}
	}
	var back []config.Change
	for _, c := range changes {
		if at, ok := s.at[name{c.Kind, c.ID}]; ok {
			back = append(back, s.changes[at])
		} else {
			back = append(back, config.Change{Op: config.Delete, Kind: c.Kind, ID: c.ID})
		}
		s.apply(c)
	}
	return func() {
		for _, c := range slices.Backward(back) {
			s.apply(c)
		}
	}
}

func (s *state) update() config.Update {
	u := config.Update{Whole: true, To: s.position, Source: config.SourceCache, Changes: s.changes, Hashes: s.hashes}
	if s.removed == 0 {
		return u
	}
	n := 0
	for i := range u.Changes {
		if u.Changes[i].Op != 0 {
			u.Changes[n], u.Hashes[n] = u.Changes[i], u.Hashes[i]
			n++
		}
	}
	u.Changes, u.Hashes = u.Changes[:n], u.Hashes[:n]
	return u
}
