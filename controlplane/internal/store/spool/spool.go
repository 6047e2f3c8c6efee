// Package spool keeps a sequence of records compressed in memory. It suits data that is read
// sequentially a few times and is too large to hold uncompressed, such as the entities of a declarative
// document. The format never leaves the process, and there is no random access.
package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// blockBytes is the uncompressed size of a block. Smaller blocks compress worse; larger ones use more
// memory while open. A longer record gets its own block.
const blockBytes = 32 << 10

// Codec compresses the blocks of spools. It is safe for concurrent use and need not be closed.
type Codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// NewCodec returns a Codec.
func NewCodec() *Codec {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(err) // the options are constants
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2))
	if err != nil {
		panic(err)
	}
	return &Codec{encoder, decoder}
}

// Spool is an append-only list of records. Create one with Codec.New; the zero value is not usable.
type Spool struct {
	codec   *Codec
	blocks  [][]byte
	pending []byte // length-prefixed records that are not compressed yet
	n       int
	bytes   int
	// compressed is the size of all blocks.
	compressed int
}

// New returns an empty spool.
func (c *Codec) New() *Spool { return &Spool{codec: c} }

// Len returns the number of records.
func (s *Spool) Len() int { return s.n }

// Bytes returns the uncompressed size of all records.
func (s *Spool) Bytes() int { return s.bytes }

// Memory returns about how many bytes the spool takes.
func (s *Spool) Memory() int { return s.compressed + cap(s.pending) }

// Append adds a copy of record.
func (s *Spool) Append(record []byte) {
	if len(s.pending) > 0 && len(s.pending)+len(record) > blockBytes {
		s.flushBlock()
	}
	s.pending = binary.AppendUvarint(s.pending, uint64(len(record)))
	s.pending = append(s.pending, record...)
	s.n++
	s.bytes += len(record)
}

// Write appends p as records of at most one block each. It never fails.
func (s *Spool) Write(p []byte) (int, error) {
	for piece := range slices.Chunk(p, blockBytes) {
		s.Append(piece)
	}
	return len(p), nil
}

func (s *Spool) flushBlock() {
	compressed := s.codec.encoder.EncodeAll(s.pending, make([]byte, 0, len(s.pending)/4))
	s.blocks = append(s.blocks, append(make([]byte, 0, len(compressed)), compressed...))
	s.compressed += len(compressed)
	s.pending = s.pending[:0]
	if cap(s.pending) > 2*blockBytes {
		s.pending = nil
	}
}

// errTruncated should never occur, because the same process wrote the data.
var errTruncated = errors.New("spool is truncated")

// Each calls fn for each record in order, until fn returns an error. A record is valid only during the
// call.
func (s *Spool) Each(fn func(record []byte) error) error { return s.each(false, fn) }

// Drain is like Each, but frees the blocks as it goes and leaves the spool empty.
func (s *Spool) Drain(fn func(record []byte) error) error {
	err := s.each(true, fn)
	*s = Spool{codec: s.codec}
	return err
}

func (s *Spool) each(drop bool, fn func(record []byte) error) error {
	var buffer []byte
	for i, block := range s.blocks {
		var err error
		if buffer, err = s.codec.decoder.DecodeAll(block, buffer[:0]); err != nil {
			return fmt.Errorf("read spool: %w", err)
		}
		if drop {
			s.blocks[i] = nil
		}
		if err := eachRecord(buffer, fn); err != nil {
			return err
		}
	}
	return eachRecord(s.pending, fn)
}

// AppendAll appends all records to a buffer, each prefixed with its length.
func (s *Spool) AppendAll(dst []byte) ([]byte, error) {
	for _, block := range s.blocks {
		var err error
		if dst, err = s.codec.decoder.DecodeAll(block, dst); err != nil {
			return dst, fmt.Errorf("read spool: %w", err)
		}
	}
	return append(dst, s.pending...), nil
}

// Next splits the first record off a buffer filled by AppendAll.
func Next(buffer []byte) (record, rest []byte, err error) {
	n, size := binary.Uvarint(buffer)
	if size <= 0 || n > uint64(len(buffer)-size) {
		return nil, nil, errTruncated
	}
	return buffer[size : size+int(n)], buffer[size+int(n):], nil
}

func eachRecord(buffer []byte, fn func(record []byte) error) error {
	for len(buffer) > 0 {
		record, rest, err := Next(buffer)
		if err != nil {
			return err
		}
		if err := fn(record); err != nil {
			return err
		}
		buffer = rest
	}
	return nil
}
