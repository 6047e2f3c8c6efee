package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/sluice-gateway/sluice/shared/atomicfile"
	"github.com/sluice-gateway/sluice/shared/lifecycle"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// healthTarget holds the arguments of Health for one process. A process saves its own in its prefix, so
// that the command needs no other settings.
type healthTarget struct {
	PID    int                 `json:"pid"`
	Status []settings.Listener `json:"status"`
	Other  []settings.Listener `json:"other"`
}

// healthTargetOf returns the listeners in the settings of the control plane, the data plane or both.
func healthTargetOf(planes []*settings.Settings) healthTarget {
	t := healthTarget{Status: slices.Clone(planes[len(planes)-1].Listeners("status_listen"))}
	for _, s := range slices.Backward(planes) {
		if s.Plane() == settings.DataPlane {
			t.Other = slices.Concat(t.Other, s.Listeners("proxy_listen"), s.Listeners("stream_listen"))
		} else {
			t.Other = slices.Concat(t.Other, s.Listeners("admin_listen"))
		}
	}
	return t
}

func healthFile(prefix, lock string) string { return filepath.Join(prefix, "."+lock+".listeners") }

// saveHealthTarget saves the listeners of this process, which must hold the lock on its prefix.
func saveHealthTarget(planes []*settings.Settings) error {
	t := healthTargetOf(planes)
	t.PID = os.Getpid()
	for _, listeners := range [][]settings.Listener{t.Status, t.Other} {
		for i, l := range listeners {
			if path, err := filepath.Abs(l.Address); l.Network == "unix" && err == nil {
				listeners[i].Address = path // the command may run in another directory
			}
		}
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return atomicfile.Write(healthFile(planes[0].Path("prefix"), lockName(planes)), text, 0o600)
}

// CheckHealth implements the command "health" for the settings of the control plane, the data plane or
// both, in that order. It calls Health with the listeners that the process in the prefix has saved. It uses the
// listeners in the settings instead if --status_listen is given, if none were saved, or if no process runs there.
// If --prefix names a directory without a process, it fails rather than try the default status_listen.
func (c *Invocation) CheckHealth(ctx context.Context, planes ...*settings.Settings) error {
	s := planes[len(planes)-1]
	t := healthTargetOf(planes)
	if !isSetByFlag(s, "status_listen") {
		locks := []string{lockName(planes)}
		if len(planes) > 1 {
			locks = append(locks, dataPlaneLock) // the same binary with role = data_plane
		}
		prefix := planes[0].Path("prefix")
		running := t.loadFrom(prefix, locks)
		if !running && isSetByFlag(s, "prefix") && !s.IsSet("status_listen") && !isReadOnly(prefix) {
			return fmt.Errorf("health: %s %w with the prefix %s", c.Name, lifecycle.ErrNotRunning, prefix)
		}
	}
	return Health(ctx, t.Status, t.Other, c.Stdout)
}

// loadFrom reports whether a process may hold one of the locks on a prefix. It replaces t with what that
// process has saved, if anything.
func (t *healthTarget) loadFrom(prefix string, locks []string) (running bool) {
	for _, lock := range locks {
		process, err := lifecycle.Running(prefix, lock)
		if errors.Is(err, lifecycle.ErrNotRunning) {
			continue
		}
		var saved healthTarget
		text, _ := os.ReadFile(healthFile(prefix, lock)) // missing while the process starts
		if err == nil && json.Unmarshal(text, &saved) == nil && saved.PID == process.Pid {
			*t = saved
		}
		return true
	}
	return false
}

func isSetByFlag(s *settings.Settings, name string) bool {
	return strings.HasPrefix(s.Source(name), "flag ")
}

// isReadOnly reports whether dir is on a read-only file system, where a process runs without a lock.
func isReadOnly(dir string) bool {
	const writable = 2 // W_OK
	return errors.Is(syscall.Access(dir, writable), syscall.EROFS)
}
