package respond

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// outputAllowance is the number of bytes that a response reserves for compressed output at first.
	outputAllowance = 128 << 10
	// maxWrite is the most bytes that an encoder gets at once. It bounds the blocks of an eagerEncoder.
	maxWrite = 32 << 10
)

// compressor compresses the body of one response.
type compressor struct {
	x        *pdk.Exchange
	encoding *Encoding
	// pluginFilter is applied to each chunk first, unless it is nil.
	pluginFilter Filter
	// encoder is nil until the first chunk, which a response to HEAD never has.
	encoder encoder
	// inMemory is the unread part of a body that the node has in full.
	inMemory bytes.Reader

	out bytes.Buffer
	// reserved is the number of bytes that the memory budget holds for out.
	reserved int
}

// newCompressor returns the compressor for x.Response. It turns a large body in memory, such as a cached one, into
// a stream, so that its output need not be in memory too. A plugin's filter still gets such a body as one chunk.
func newCompressor(x *pdk.Exchange, encoding *Encoding, pluginFilter Filter) *compressor {
	c := &compressor{x: x, encoding: encoding, pluginFilter: pluginFilter, reserved: outputAllowance}
	if r := &x.Response; pluginFilter == nil && r.Body == nil && len(r.Buffered) > maxWrite {
		c.inMemory.Reset(r.Buffered)
		r.Body = &c.inMemory
	}
	return c
}

// filter is a Filter.
func (c *compressor) filter(chunk []byte, last bool) (_ []byte, err error) {
	if c.pluginFilter != nil {
		chunk, err = c.pluginFilter(chunk, last)
		if err != nil {
			return nil, err
		}
	}

	c.out.Reset()
	if err := c.encode(chunk, last); err != nil {
		return nil, fmt.Errorf("compress with %s: %w", c.encoding.name, err)
	}

	if more := c.out.Cap() - c.reserved; more > 0 { // a plugin can pass on a whole body as one chunk
		c.reserved = c.out.Cap()
		err = c.x.Reserve(int64(more))
	}
	return c.out.Bytes(), err
}

// encode compresses a chunk into c.out.
func (c *compressor) encode(chunk []byte, last bool) error {
	if c.encoder == nil {
		c.encoder = c.encoding.encoders.Get().(encoder)
		c.encoder.Reset(&c.out)
	}

	for part := range slices.Chunk(chunk, maxWrite) {
		if _, err := c.encoder.Write(part); err != nil {
			return err
		}
	}

	// The next chunk of a stream may be long in coming, so the client gets this one now.
	if len(chunk) > 0 && c.inMemory.Len() == 0 {
		if err := c.encoder.Flush(); err != nil {
			return err
		}
	}
	if !last {
		return nil
	}

	if err := c.encoder.Close(); err != nil {
		return err
	}
	c.encoding.encoders.Put(c.encoder)
	return nil
}
