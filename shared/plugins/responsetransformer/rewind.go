package responsetransformer

import (
	"bytes"
	"errors"
	"io"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// recorder keeps up to MaxBody bytes of what is read, so that a body that does not decode can
// still be passed on unchanged.
type recorder struct {
	source io.Reader
	read   []byte
	lost   bool // too much was read, or the source failed
}

func (c *recorder) Read(p []byte) (int, error) {
	n, err := c.source.Read(p)
	if c.lost = c.lost || len(c.read)+n > MaxBody || err != nil && !errors.Is(err, io.EOF); c.lost {
		c.read = nil
	} else {
		c.read = append(c.read, p[:n]...)
	}
	return n, err
}

// rewind restores the response body after a decoding error, or returns that error if it cannot.
// c may be nil.
func (c *recorder) rewind(r *pdk.Response, err error) error {
	if c == nil || c.lost {
		return err
	}
	if r.Body != nil {
		r.Body = io.MultiReader(bytes.NewReader(c.read), c.source)
	}
	return nil
}
