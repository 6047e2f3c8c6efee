package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestOptions(t *testing.T) {
	bin := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"sluice-controlplane", "sluice-dataplane"} {
		if err := os.Symlink(self, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]string{
		"-tables requests,syscalls -markdown -rounds 4 -each 2 -case bare": "",
		"-seconds 240 -tables latency,flows,idle,changes,writes -rounds 3": "",
		"-tables plugins -case acl -each 1":                                "",
		"-rate 0 -against BIN":                                             "",

		"-each -1":                       "-each: expected",
		"-rate -5":                       "-rate: expected",
		"-rate NaN":                      "-rate: expected",
		"-seconds -1":                    "-seconds: expected",
		"-connections 0":                 "-connections: expected",
		"-rate 0 stack":                  `unexpected argument "stack"`,
		"-case=":                         "-case: the value is empty",
		"-case nope":                     `unknown case "nope"`,
		"-tables plugins -case acl,nope": `unknown plugin "nope"`,
		"-tables flows -profile BIN":     "-profile: applies only",
		"-tables capacity -case bare":    `unknown case "bare"`,
		"-users 5":                       "-users: applies only",
		"-against BIN/none":              "none/sluice-controlplane",
		"-profile BIN/none":              "is not a directory",
		"-profile BIN":                   "-tags profile",
	} {
		o, err := parseOptions(strings.Fields(strings.ReplaceAll("-bin BIN "+line, "BIN", bin)))
		if err == nil {
			err = o.checkFiles()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestOldProfileDoesNotCount(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "bare.cpu"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !hasProfileSince(dir, time.Now().Add(-time.Hour)) || hasProfileSince(dir, time.Now().Add(time.Hour)) {
		t.Error("want only a profile that is newer than the run")
	}
}

func TestUnmeasuredP99IsADash(t *testing.T) {
	var r result
	r.add(testCase{id: "nginx"}, measurement{CPU: 1, User: 1, PerSecond: 1})
	var out strings.Builder
	if r.print(&out); !strings.HasSuffix(strings.TrimSpace(out.String()), " -") {
		t.Errorf("got %s", &out)
	}
}
