package pluginserver

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// prefixFlag matches the flag that tells a server of Kong's Go kit in which directory to listen.
var prefixFlag = regexp.MustCompile(`\s--?kong-prefix[=\s]+(\S+)`)

// fallbackSocket returns where a server listens if not in the prefix, given the SocketPath that its query
// printed. It returns "" if that is unknown, or if the settings name the socket.
func fallbackSocket(server settings.PluginServer, printed string) string {
	if !server.SocketIsDefault || printed == "" {
		return ""
	}

	// The query usually lacks the start command's flag. What it prints may then be the socket of a Kong on this machine.
	if flag := prefixFlag.FindStringSubmatch(server.Start); flag != nil {
		directory := os.ExpandEnv(strings.Trim(flag[1], `"'`))
		printed = filepath.Join(directory, filepath.Base(printed))
	}

	if printed == server.Socket {
		return ""
	}
	return printed
}

// dialOnce connects to the socket of the settings or, if nothing listens there, to the fallback.
func (l *serverRun) dialOnce() (net.Conn, error) {
	d := dial.Dialer{Timeout: startTimeout}
	socket, err := d.DialContext(l.ctx, "unix", l.host.server.Socket)
	if err == nil {
		l.usesFallback.Store(false)
		return socket, nil
	}

	busy := errors.Is(err, syscall.EAGAIN)
	if busy || l.host.fallbackSocket == "" {
		return nil, err
	}

	socket, fallbackErr := d.DialContext(l.ctx, "unix", l.host.fallbackSocket)
	if fallbackErr != nil {
		return nil, fmt.Errorf("%w; %w", err, fallbackErr)
	}

	l.usesFallback.Store(true)
	return socket, nil
}

// currentSocket returns the path of the socket that last accepted a connection.
func (l *serverRun) currentSocket() string {
	if l.usesFallback.Load() {
		return l.host.fallbackSocket
	}
	return l.host.server.Socket
}
