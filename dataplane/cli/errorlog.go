package cli

import (
	"fmt"
	"io"
	"log" //nolint:depguard // libraries without a logger option write there
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/logging"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// ErrorLog is the log of a process with a data plane: proxy_error_log if set, else standard error.
type ErrorLog struct {
	// Logger is the data plane's logger.
	Logger hclog.Logger
	// Options create further loggers with the same destination.
	Options logging.Options

	file *reopened // nil for standard error
}

// OpenErrorLog opens the log and redirects the standard library's logger to it.
func OpenErrorLog(s *settings.Settings, stderr io.Writer) (_ *ErrorLog, err error) {
	l := &ErrorLog{Options: logging.Options{Name: "dp", Level: s.String("log_level"), JSON: s.String("log_format") == "json", Output: stderr}}
	if target := s.Log("proxy_error_log"); s.IsSet("proxy_error_log") && !target.Off {
		if l.file, err = openLog(target.Path); err != nil {
			return nil, fmt.Errorf("proxy_error_log: %w", err)
		}
		l.Options.Output = l.file
	}
	if l.Logger, err = logging.New(l.Options); err != nil {
		l.Close()
		return nil, err
	}
	// quic-go warns there about small socket buffers.
	log.SetFlags(0)
	log.SetOutput(l.Logger.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Warn}))
	return l, nil
}

// Reopen reopens the file after log rotation.
func (l *ErrorLog) Reopen() {
	if l.file == nil {
		return
	}
	if err := l.file.Reopen(); err != nil {
		l.Logger.Error("cannot reopen the error log", "error", err)
	}
}

// Close closes the file.
func (l *ErrorLog) Close() {
	if l.file != nil {
		_ = l.file.Close()
	}
}

// openLog opens a log file with its folder.
func openLog(path string) (*reopened, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, err
	}
	r := &reopened{path: path}
	return r, r.Reopen()
}
