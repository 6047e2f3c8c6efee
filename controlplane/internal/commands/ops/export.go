package ops

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/atomicfile"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// ExportDeclared writes the running control plane's configuration in the declarative format to a new
// file, or to out for "-". It writes nothing until it has all of it.
func ExportDeclared(ctx context.Context, s *settings.Settings, file string, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	client, err := local.Dial(ctx, s.Path("prefix"))
	if err != nil {
		return err
	}
	defer client.Close()

	body, err := client.Get(ctx, "/config")
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()

	text := spool.NewCodec().New()
	if err := unwrapExport(text, body); err != nil {
		return fmt.Errorf("read the control plane's response: %w", err)
	}

	write := func(w io.Writer) error {
		_, err := text.WriteTo(w)
		return err
	}
	if file == stdio {
		return write(out)
	}
	if err := atomicfile.CreateFunc(file, 0o600, write); err != nil { // it contains credentials
		return fmt.Errorf("config db_export: %w", err)
	}
	return nil
}

// The canonical JSON around the document in the response to GET /config.
const (
	exportStart = `{"config":"`
	exportEnd   = `"}`
)

// exportPieceBytes is how much of that response is decoded at a time. JSON libraries would hold the whole string.
const exportPieceBytes = 32 << 10

// unwrapExport copies the document out of the response to GET /config.
func unwrapExport(w io.Writer, response io.Reader) error {
	in := bufio.NewReader(response)
	start := make([]byte, len(exportStart))
	if _, err := io.ReadFull(in, start); err != nil {
		return err
	}
	if string(start) != exportStart {
		return errors.New(`expected an object with the string "config"`)
	}

	for {
		piece, isLast, err := readExportPiece(in)
		if err != nil {
			return err
		}

		var text string
		if err := json.Unmarshal(slices.Concat([]byte(`"`), piece, []byte(`"`)), &text); err != nil {
			return err
		}
		if _, err := io.WriteString(w, text); err != nil || isLast {
			return err
		}
	}
}

// readExportPiece ends a piece after a space, which is never part of an escape sequence or of another character.
func readExportPiece(in *bufio.Reader) (piece []byte, isLast bool, err error) {
	piece, err = io.ReadAll(io.LimitReader(in, exportPieceBytes))
	if err != nil {
		return nil, false, err
	}

	word, err := in.ReadBytes(' ')
	piece = append(piece, word...)
	if !errors.Is(err, io.EOF) {
		return piece, false, err
	}

	piece, isWhole := bytes.CutSuffix(piece, []byte(exportEnd))
	if !isWhole {
		return nil, false, io.ErrUnexpectedEOF
	}
	return piece, true, nil
}
