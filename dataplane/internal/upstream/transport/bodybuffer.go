package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// unchargedBufferSize is the size of a stored body's first buffer, which is not charged to the
	// budget.
	unchargedBufferSize = 8 << 10
	// spillBufferSize is the size of each write to a temporary file.
	spillBufferSize = 32 << 10
)

// readFromClient reads the whole request body. Data beyond Options.MaxBuffered or the memory budget goes to a
// temporary file. If the temporary file budget runs out and canStream is set, it returns a body that
// streams the rest. Without canStream, it waits for space in that budget and fails if none becomes
// free.
func (s *storedBody) readFromClient(x *pdk.Exchange, limit int64, canStream bool, o *Options) (*partlyStoredBody, *Error) {
	reusable := false
	if cap(s.buf) > 0 {
		reusable = x.TryReserve(int64(cap(s.buf) - unchargedBufferSize))
	}
	if !reusable {
		s.buf = make([]byte, 0, unchargedBufferSize)
	}

	for {
		if len(s.buf) >= min(cap(s.buf), o.MaxBuffered) {
			grown := s.growBuffer(x, o.MaxBuffered)
			if !grown {
				break
			}
		}
		n, ended, fault := s.readFull(x, s.buf[len(s.buf):min(cap(s.buf), o.MaxBuffered)], limit)
		s.buf = s.buf[:len(s.buf)+n]
		s.memory = s.buf
		if ended || fault != nil {
			return nil, fault
		}
	}
	return s.spillFromClient(x, limit, canStream, o)
}

// spillFromClient is the part of readFromClient that writes to the temporary file.
func (s *storedBody) spillFromClient(x *pdk.Exchange, limit int64, canStream bool, o *Options) (*partlyStoredBody, *Error) {
	buf := rawio.GetBuffer(spillBufferSize)
	defer rawio.PutBuffer(buf)

	for {
		n, ended, fault := s.readFull(x, *buf, limit)
		if fault != nil {
			return nil, fault
		}

		var reserved bool
		if canStream {
			reserved = o.TempFiles.TryReserve(&s.account, x.BudgetOwner(), int64(n))
		} else {
			reserved = s.reserveFileSpace(x, int64(n), o)
		}

		data := (*buf)[:n]
		switch {
		case !reserved && canStream:
			return &partlyStoredBody{prefix: s, next: bytes.Clone(data), rest: x.Request.Body, ended: ended}, nil
		case !reserved:
			return nil, bodyError(x.Overloaded())
		case n > 0:
			if err := s.spillToFile(data, o); err != nil {
				return nil, &Error{Kind: ErrBodyStorage, BodyConsumed: true, Err: err}
			}
		}
		if ended {
			return nil, nil
		}
	}
}

// readFull reads from the client until p is full or the body ends, so that small chunks and TLS records do not
// each cost a write to the file. It fails as soon as the body exceeds limit.
func (s *storedBody) readFull(x *pdk.Exchange, p []byte, limit int64) (total int, ended bool, fault *Error) {
	for total < len(p) && !ended {
		n, err := readBody(x, x.Request.Body, p[total:])
		total += n
		ended = errors.Is(err, io.EOF)

		switch {
		case limit > 0 && s.length()+int64(total) > limit:
			return 0, false, &Error{Kind: ErrBodyTooLarge, BodyConsumed: true, Err: errTooLarge}
		case err != nil && !ended:
			return 0, false, bodyError(err)
		}
	}
	return total, ended, nil
}

// growBuffer doubles the buffer, up to limit bytes, if the memory budget allows it.
func (s *storedBody) growBuffer(x *pdk.Exchange, limit int) bool {
	size := min(2*cap(s.buf), limit)
	if size <= cap(s.buf) || !x.TryReserve(int64(size-cap(s.buf))) {
		return false
	}
	s.buf = append(make([]byte, 0, size), s.buf...)
	s.memory = s.buf
	return true
}

func (s *storedBody) reserveFileSpace(x *pdk.Exchange, n int64, o *Options) bool {
	err := o.TempFiles.Reserve(&s.account, x.BudgetOwner(), n)
	if err != nil {
		x.SetOverloaded(fmt.Errorf("temporary file: %w", err))
	}
	return err == nil
}

// spillToFile appends p to the body's temporary file, creating it if necessary.
func (s *storedBody) spillToFile(p []byte, o *Options) error {
	s.fileBudget = o.TempFiles
	if s.file == nil {
		f, err := createUnlinkedTemp(o.TempDir)
		if err != nil {
			return err
		}
		s.file = f
	}
	n, err := s.file.Write(p)
	s.fileSize += int64(n)
	if err != nil {
		return fmt.Errorf("write temporary body file: %w", err)
	}
	return nil
}

// createUnlinkedTemp creates a temporary file and unlinks it, so that it disappears when closed.
func createUnlinkedTemp(dir string) (*os.File, error) {
	const pattern = "sluice-body-"
	f, err := os.CreateTemp(dir, pattern)
	if errors.Is(err, os.ErrNotExist) && dir != "" { // the directory was removed, for example by systemd-tmpfiles
		if err = os.MkdirAll(dir, 0o700); err == nil {
			f, err = os.CreateTemp(dir, pattern)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create temporary body file: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("unlink temporary body file: %w", err)
	}
	return f, nil
}

// partlyStoredBody is a request body whose start is buffered and whose rest is streamed from the
// client, because the memory and temporary file budgets ran out. It can be sent only once.
type partlyStoredBody struct {
	prefix *storedBody
	next   []byte // bytes read after prefix that could not be stored
	rest   pdk.Body
	ended  bool // nothing follows next
}

// Read implements pdk.Body.
func (b *partlyStoredBody) Read(p []byte) (int, error) {
	switch {
	case b.prefix.offset < b.prefix.length():
		return b.prefix.Read(p)
	case len(b.next) > 0:
		n := copy(p, b.next)
		b.next = b.next[n:]
		return n, nil
	case b.ended:
		return 0, io.EOF
	}
	return b.rest.Read(p)
}

// Close interrupts a Read that is waiting for the client.
func (b *partlyStoredBody) Close() error {
	if c, ok := b.rest.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// readBody reads from a request body, which a plugin may be transforming. It fails once the exchange
// has been marked as overloaded, so that no more of the body reaches the upstream.
func readBody(x *pdk.Exchange, body pdk.Body, p []byte) (int, error) {
	n, err := body.Read(p)
	if errors.Is(err, pdk.ErrOverloaded) { // the memory budget refused to buffer the client's data
		x.SetOverloaded(err)
	}
	if refused := x.Overloaded(); refused != nil {
		return 0, refused
	}
	return n, err
}
