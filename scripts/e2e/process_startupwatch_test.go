package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestWatchKeepsTheLastGoodFile(t *testing.T) {
	t.Parallel()
	file := saveText(t, filepath.Join(t.TempDir(), "gateway.yaml"), watchedDocument("/first"))
	g := startWatching(t, file)
	hasProblem := func() any {
		return strings.Contains(string(g.admin.get("/clustering/problems").body), "file_not_loaded")
	}
	saveText(t, file, watchedDocument("/edited"))
	g.await("/edited", 200)
	for i, spoil := range []func(){
		func() { saveText(t, file, watchedDocument("/unknown")+"  - name: key-au") },
		func() { saveText(t, file, watchedDocument("/cut")+"  - {name:") },
		func() { saveText(t, file, "") },
		func() { _ = os.Remove(file) },
	} {
		spoil()
		awaitEqual(t, "the logged failures", i+1, func() any { return strings.Count(g.proc.Output(), "keeping the last good configuration") })
		g.proxy.get("/edited")
	}
	awaitEqual(t, "the problem's presence", true, hasProblem)

	large := watchedDocument("/renamed") + strings.Repeat("# a start streams a file of this size\n", 120_000)
	if err := os.Rename(saveText(t, file+"~", large), file); err != nil {
		t.Fatal(err)
	}
	g.await("/renamed", 200)
	g.proxy.must("GET", "/edited", nil, 404)
	awaitEqual(t, "the problem's presence", false, hasProblem)
}

// The kubelet replaces the link ..data. Here the versions even have the same size and time.
func TestWatchFollowsAConfigMap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "gateway.yaml")
	publish := func(path string) {
		version := t.TempDir()
		saved := saveText(t, filepath.Join(version, "gateway.yaml"), watchedDocument(path))
		link := filepath.Join(dir, "..data")
		err := errors.Join(os.Chtimes(saved, time.Time{}, time.Unix(1, 0)), os.Symlink(version, link+"_tmp"), os.Rename(link+"_tmp", link))
		if err != nil {
			t.Fatal(err)
		}
	}
	publish("/one")
	if err := os.Symlink("..data/gateway.yaml", file); err != nil {
		t.Fatal(err)
	}
	ofFile, ofFolder := startWatching(t, file), startWatching(t, dir)
	publish("/two")
	ofFile.await("/two", 200)
	ofFolder.await("/two", 200)
}

func TestWatchWaitsForTheWriter(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells whether a file has a writer")
	}
	file := saveText(t, filepath.Join(t.TempDir(), "gateway.yaml"), watchedDocument("/first"))
	g := startWatching(t, file)
	writer, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := writer.WriteString(watchedDocument("/private")); err != nil {
		t.Fatal(err)
	}
	awaitEqual(t, "waiting", true, func() any { return strings.Contains(g.proc.Output(), "waiting for the writer") })
	g.proxy.must("GET", "/private", nil, 404)
	_, err = writer.WriteString("  - name: key-auth\n")
	if err := errors.Join(err, writer.Close()); err != nil {
		t.Fatal(err)
	}
	g.await("/private", 401)
}

func TestWatchIsRefusedWhereItCannotApply(t *testing.T) {
	t.Parallel()
	file := saveText(t, filepath.Join(t.TempDir(), "gateway.yaml"), watchedDocument("/"))
	g := newGateway(t)
	for flags, want := range map[string]string{
		"--database off": "--watch requires a file",
		"--database off --declarative_config_string {}":    "--watch requires a file",
		"--database off --declarative_config /dev/null":    "--watch cannot read /dev/null again",
		"--database postgres --declarative_config " + file: "--watch requires database = off",
		"--role data_plane": "declarative_config_watch",
	} {
		for _, command := range []string{"check", "start"} {
			out, code := g.cli().run(strings.Fields(command + " --watch " + flags)...)
			if code == 0 || !strings.Contains(out, want) {
				t.Fatalf("%s --watch %s: exit code %d, want a failure with %q:\n%s", command, flags, code, want, out)
			}
		}
	}
	g.expect("config parse --watch "+file, 2, "--watch")
}
