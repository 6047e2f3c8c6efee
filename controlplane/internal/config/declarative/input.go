package declarative

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

// maxLocatedBytes bounds a text that is held in memory to find the lines of its entities.
const maxLocatedBytes = 4 << 20

// syntaxErrorLine starts the line of an Error for a document that cannot be parsed.
const syntaxErrorLine = "error: failed parsing declarative configuration: "

// Input is Files for a command that need not look into the document. A single file is parsed only to locate
// a message, and a large one is streamed. It is not safe for concurrent use.
type Input struct {
	// files is nil until a single file has been parsed.
	files *Files
	// single is nil for several files.
	single *sourceFile
	// large is the unread part of file, if that is not held in memory.
	large *io.SectionReader
	file  *os.File
}

// Open takes the same arguments as ReadFiles. The caller must close the result.
func Open(ctx context.Context, paths []string, except ...string) (*Input, error) {
	return open(ctx, paths, except, mergeSources)
}

func open(ctx context.Context, paths, except []string, merge mergeFunc) (*Input, error) {
	names, err := distinctFiles(paths, except)
	if err != nil {
		return nil, err
	}
	if len(names) != 1 {
		files, err := mergeFiles(ctx, names, merge)
		return &Input{files: files}, err
	}
	file, err := openFile(names[0])
	if err != nil {
		return nil, err
	}
	if large := largeSection(file); large != nil {
		return &Input{single: &sourceFile{name: names[0]}, large: large, file: file}, nil
	}
	defer closeFile(file)
	return NewInput(names[0], file)
}

// largeSection returns nil for a pipe or a small file.
func largeSection(file *os.File) *io.SectionReader {
	info, err := file.Stat()
	if err != nil || info.Size() <= maxLocatedBytes {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return io.NewSectionReader(file, start, info.Size()-start)
}

// NewInput reads a text as if it were a file of that name. Without a name, messages get no position.
func NewInput(name string, text io.Reader) (*Input, error) {
	source := &sourceFile{name: name}
	if err := source.load(text); err != nil {
		return nil, source.locateSyntaxError(err)
	}
	return &Input{single: source}, nil
}

// Close releases the file.
func (in *Input) Close() { closeFile(in.file) }

// IsLarge reports whether the document should not be held in memory.
func (in *Input) IsLarge() bool {
	return in.large != nil || (in.single != nil && len(in.single.text) > maxLocatedBytes)
}

// Document returns a new reader of the document, with its templates expanded.
func (in *Input) Document() (io.Reader, error) {
	switch {
	case in.single == nil:
		return bytes.NewReader(in.files.JSON), nil
	case in.large == nil:
		return bytes.NewReader(in.single.text), nil
	}
	document, err := Render(io.NewSectionReader(in.large.Outer()))
	if err != nil {
		return nil, in.single.locateSyntaxError(err)
	}
	return document, nil
}

// Unexpanded returns the document with its templates, and so without secrets from the environment.
func (in *Input) Unexpanded() ([]byte, error) {
	switch {
	case in.single == nil:
		return nil, errors.New("several files cannot be written as one")
	case in.large == nil:
		return in.single.unexpanded, nil
	}
	return io.ReadAll(io.NewSectionReader(in.large.Outer()))
}

// Locate is Files.Locate for the warnings or the Error.Lines of the document.
func (in *Input) Locate(ctx context.Context, messages ...string) []string {
	lines := make([]int, len(messages))
	if in.large != nil {
		lines = findLines(io.NewSectionReader(in.large.Outer()), messages)
	} else if in.IsLarge() {
		lines = findLines(bytes.NewReader(in.single.unexpanded), messages)
	}

	located := make([]string, len(messages))
	for i, message := range messages {
		located[i] = in.locate(ctx, message, lines[i])
	}
	return located
}

// locate takes the message's line in a large document, or 0.
func (in *Input) locate(ctx context.Context, message string, line int) string {
	cause, isSyntax := strings.CutPrefix(message, syntaxErrorLine)
	switch {
	case in.single == nil:
		return in.files.Locate(message)
	case in.single.name == "":
		return message
	case isSyntax:
		return in.single.locateSyntaxError(errors.New(cause)).Error()
	case !messagePath.MatchString(message):
		return message
	case line > 0:
		return fmt.Sprintf("%s:%d: %s", in.single.name, line, message)
	case in.IsLarge():
		return in.single.name + ": " + message
	case in.files == nil:
		_ = in.single.parse(ctx, spool.NewCodec()) // the message then gets no line
		in.files = &Files{sources: []*sourceFile{in.single}}
	}
	return in.files.Locate(message)
}
