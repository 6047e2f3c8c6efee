package declarative

import (
	"bufio"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// DumpFile is a dump whose top-level lists are compressed in memory. It is written one element at a time, with sorted keys.
type DumpFile struct {
	codec *spool.Codec
	// lists holds the elements of the lists that have any, as JSON. meta holds the other members.
	lists map[string]*spool.Spool
	meta  schema.Object
}

func newDumpFile(codec *spool.Codec) *DumpFile {
	return &DumpFile{codec: codec, lists: map[string]*spool.Spool{}, meta: schema.Object{}}
}

// ReadDump reads a JSON object. It fails if the object is truncated or followed by more data.
func ReadDump(r io.Reader) (*DumpFile, error) {
	in := jsontext.NewDecoder(r, jsontext.AllowInvalidUTF8(true))
	start, err := in.ReadToken()
	if err != nil || start.Kind() != '{' {
		return nil, cmp.Or(err, error(errNoObject))
	}

	f := newDumpFile(spool.NewCodec())
	for {
		key, err := in.ReadToken()
		if err != nil {
			return nil, err
		}
		if key.Kind() == '}' {
			break
		}
		if err := f.readMember(in, key.String()); err != nil {
			return nil, err
		}
	}

	if _, err := in.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, cmp.Or(err, errors.New("unexpected data after the object"))
	}
	return f, nil
}

func (f *DumpFile) readMember(in *jsontext.Decoder, key string) error {
	if in.PeekKind() != '[' {
		text, err := in.ReadValue()
		if err == nil {
			f.meta[key], err = schema.DecodeJSON(text)
		}
		return err
	}

	if _, err := in.ReadToken(); err != nil {
		return err
	}
	for in.PeekKind() != ']' {
		text, err := in.ReadValue()
		if err != nil {
			return err
		}
		f.addJSON(key, text)
	}
	if f.lists[key] == nil {
		f.meta[key] = []any{}
	}
	_, err := in.ReadToken()
	return err
}

// add appends an entity to a top-level list.
func (f *DumpFile) add(key string, e schema.Object) error {
	text, err := schema.EncodeJSON(e)
	if err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	f.addJSON(key, text)
	return nil
}

func (f *DumpFile) addJSON(key string, text []byte) {
	if f.lists[key] == nil {
		f.lists[key] = f.codec.New()
	}
	f.lists[key].Append(text)
}

func (f *DumpFile) keys() []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(f.meta)), maps.Keys(f.lists))
	slices.Sort(keys)
	return keys
}

// WriteYAML writes block YAML.
func (f *DumpFile) WriteYAML(w io.Writer) error {
	text := yamlWriter{hasBlocks: true}
	for _, key := range f.keys() {
		if f.lists[key] == nil {
			if err := text.writeMapping(schema.Object{key: f.meta[key]}, 0); err != nil {
				return err
			}
			continue
		}

		text.writeString(key)
		text.b = append(text.b, ":\n"...)
		err := f.lists[key].Each(func(element []byte) error {
			v, err := schema.DecodeJSON(element)
			if err != nil {
				return err
			}
			return text.writeEntity(w, v)
		})
		if err != nil {
			return fmt.Errorf("write %s: %w", key, err)
		}
	}
	return text.flush(w)
}

// jsonLayout is the white space of a JSON document. The zero value is the canonical form.
type jsonLayout struct{ newline, indent, afterColon string }

// WriteJSON writes canonical JSON.
func (f *DumpFile) WriteJSON(w io.Writer) error { return f.writeJSON(w, jsonLayout{}) }

// WriteIndentedJSON writes JSON for a file, in which nothing is read as a template.
func (f *DumpFile) WriteIndentedJSON(w io.Writer) error {
	return f.writeJSON(w, jsonLayout{newline: "\n", indent: "  ", afterColon: " "})
}

func (f *DumpFile) writeJSON(dst io.Writer, l jsonLayout) error {
	w := bufio.NewWriterSize(dst, writeBytes)
	_ = w.WriteByte('{') // Flush reports write errors

	separator := ""
	for _, key := range f.keys() {
		_, _ = w.WriteString(separator + l.newline + l.indent)
		if err := f.writeJSONMember(w, l, key); err != nil {
			return fmt.Errorf("write %s: %w", key, err)
		}
		separator = ","
	}

	_, _ = w.WriteString(l.newline + "}" + l.newline)
	return w.Flush()
}

func (f *DumpFile) writeJSONMember(w *bufio.Writer, l jsonLayout, key string) error {
	name, _ := schema.EncodeJSON(key) // strings always encode
	if err := l.writeValue(w, name, ""); err != nil {
		return err
	}
	_, _ = w.WriteString(":" + l.afterColon)

	if f.lists[key] == nil {
		text, err := schema.EncodeJSON(f.meta[key])
		if err != nil {
			return err
		}
		return l.writeValue(w, text, l.indent)
	}

	separator := "["
	margin := l.indent + l.indent
	err := f.lists[key].Each(func(element []byte) error {
		_, _ = w.WriteString(separator + l.newline + margin)
		separator = ","
		return l.writeValue(w, element, margin)
	})
	_, _ = w.WriteString(l.newline + l.indent + "]")
	return err
}

func (l jsonLayout) writeValue(w io.Writer, text json.RawMessage, margin string) error {
	if l.indent != "" {
		indented, err := json.MarshalIndent(text, margin, l.indent)
		if err != nil {
			return err
		}
		text = EscapeTemplates(indented)
	}
	_, err := w.Write(text)
	return err
}
